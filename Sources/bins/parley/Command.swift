import Glibc
import ProgramKit
import TerminalClient

// The top level of the `parley` program, and the start of its `chat` command.

let parley = Program(
    "parley",
    """
    usage: parley COMMAND [options]

      up           start three nodes on this machine
      down         stop those nodes
      chat         chat in a room, full screen or line by line
      room         manage chat rooms and their users, or show an inbox
      lock         run a command while holding a lock, or list the locks
      queue        send, receive, inspect and cancel jobs
      schedule     manage recurring jobs
      source       turn the events of chat rooms into jobs
      cache        read, change, list and watch cached values
      register     read, change, list and watch registers
      images       upload, list, download and delete images
      status       show the status of each node
      cluster      set up a cluster on servers; show and change its members
      access       manage keys and tokens
      doctor       diagnose problems and suggest remedies
      blocks       verify stored history and jobs, and give up what is lost
      backup       save the cluster's state to a file
      restore      prepare a new cluster from a backup
      export       write rooms, messages, images and jobs as JSON Lines and files
      erase        revoke a user, and remove their messages, images and memberships
      completion   print a shell completion script

    Run parley COMMAND --help for details, or parley --version for the version and commit.
    parley --version --verbose also lists the versions of the libraries.
    """,
    [
        .init("up", UpCommand.usage) { try UpCommand(&$0).run() },
        .init("down", DownCommand.usage, run: DownCommand.run),
        .init("chat", ChatOptions.usage, run: chat),
        .init("room", RoomsCommand.usage, run: RoomsCommand.run),
        .init("lock", LockCommand.usage, takesRawArguments: true, run: LockCommand.run),
        .init("queue", QueueCommand.usage, run: QueueCommand.run),
        .init("schedule", ScheduleCommand.usage, run: ScheduleCommand.run),
        .init("source", SourceCommand.usage, run: SourceCommand.run),
        .init("cache", CacheCommand.usage, run: CacheCommand.run),
        .init("register", RegisterCommand.usage, run: RegisterCommand.run),
        .init("images", ImagesCommand.usage, run: ImagesCommand.run),
        .init("status", StatusCommand.usage, run: StatusCommand.run),
        .init("cluster", SetupCommand.usage + "\n\n" + ClusterCommand.usage) {
            try SetupCommand.run(&$0) ?? ClusterCommand.run(&$0)
        },
        .init("access", AccessCommand.usage, run: AccessCommand.run),
        .init("doctor", DoctorCommand.usage, run: DoctorCommand.run),
        .init("blocks", BlocksCommand.usage, run: BlocksCommand.run),
        .init("backup", BackupCommand.usage, run: BackupCommand.run),
        .init("restore", RestoreCommand.usage, run: RestoreCommand.run),
        .init("export", ExportCommand.usage, run: ExportCommand.run),
        .init("erase", EraseCommand.usage, run: EraseCommand.run),
        .init("completion", Completion.usage, run: Completion.run),
    ])

private func chat(_ arguments: inout Arguments) throws(UsageError) -> Int32 {
    var options = try ChatOptions(
        &arguments, environment: { getenv($0).map { String(cString: $0) } },
        isTerminal: isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1,
        isInputTerminal: isatty(STDIN_FILENO) == 1)
    options.chat.utcOffset = localUTCOffset
    return options.isPlain ? LineUI.run(options) : FullScreenUI.run(options)
}

/// The current offset of local time from UTC, in minutes.
private var localUTCOffset: Int {
    var now = time(nil)
    var local = tm()
    localtime_r(&now, &local)
    return local.tm_gmtoff / 60
}
