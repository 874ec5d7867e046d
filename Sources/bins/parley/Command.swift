import Console
import Glibc

let parley = Program(
    "parley",
    """
    usage: parley COMMAND [options]

      chat         talk in a room, on a terminal or line by line
      lock         run a command while a lock is held; list the locks
      queue        send, receive and acknowledge messages
      cache        read, write and remove values
      images       upload, list, fetch and remove images
      status       what each node says of itself
      cluster      who belongs to it; add, replace and remove members
      access       who may do what: keys and tokens
      doctor       find out what is wrong, and what to do
      backup       write everything that the cluster knows to a file
      restore      begin a new cluster from such a file
      completion   what a shell needs to complete these commands

    parley COMMAND --help says more; parley --version names the version and the commit.
    """,
    [
        .init("chat", ChatOptions.usage, run: chat),
        .init("lock", LockCommand.usage, takesForeignWords: true, run: LockCommand.run),
        .init("queue", QueueCommand.usage, run: QueueCommand.run),
        .init("cache", CacheCommand.usage, run: CacheCommand.run),
        .init("images", ImagesCommand.usage, takesForeignWords: true, run: ImagesCommand.run),
        .init("status", StatusCommand.usage, run: StatusCommand.run),
        .init("cluster", ClusterCommand.usage, run: ClusterCommand.run),
        .init("access", AccessCommand.usage, run: AccessCommand.run),
        .init("doctor", DoctorCommand.usage, run: DoctorCommand.run),
        .init("backup", BackupCommand.usage, run: BackupCommand.run),
        .init("restore", BackupCommand.restoreUsage, run: BackupCommand.restore),
        .init("completion", Completion.usage, run: Completion.run),
    ])

private func chat(_ words: inout Arguments) throws(UsageError) -> Int32 {
    var options = try ChatOptions(
        &words, environment: { getenv($0).map { SystemText.string($0) } },
        isTerminal: isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1,
        isTyped: isatty(STDIN_FILENO) == 1)
    options.chat.utcOffset = localOffset
    return options.isPlain ? LineFace.run(options) : ScreenFace.run(options)
}

/// The current offset of local time from UTC, in minutes.
private var localOffset: Int {
    var now = time(nil)
    var local = tm()
    localtime_r(&now, &local)
    return local.tm_gmtoff / 60
}
