import ProgramKit
@preconcurrency import Glibc
import Protocols

/// A command that cannot outlive its lease, whatever happens to this process.
///
/// ```
/// parley ──► guard ──► command ──► its descendants
/// ```
///
/// | Event | Who stops the command and its descendants |
/// |---|---|
/// | `parley` is killed | the guard, at once |
/// | `parley` is suspended | the guard, when the lease ends |
/// | the guard is killed | the kernel stops the command, and `parley` the others |
/// | both are killed | the kernel stops the command |
struct GuardedCommand {
    enum Status: Equatable {
        case running
        case exited(code: Int32)
        /// The guard has ended, and the command has not exited by itself.
        case unguarded
    }

    /// With a controlling terminal the command stays in this process group, so that it can read
    /// input and receives keyboard signals directly.
    let sharesTerminal: Bool
    let processes: ProcessTree
    private let words: [String]
    private let guardID: pid_t
    private let channel: GuardChannel
    private var status = Status.running
    private var isGuardReaped = false

    /// Forks the guard, so no other thread may be running. The command will get the signal mask and
    /// dispositions of this moment.
    ///
    /// - Parameters:
    ///   - words: The last arguments of this program.
    ///   - gracePeriod: How long the guard leaves the command between SIGTERM and SIGKILL.
    init?(_ words: [String], gracePeriod: Interval) {
        let terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC)
        if terminal >= 0 { close(terminal) }
        signal(SIGCHLD, SIG_DFL)
        let parent = getpid()
        var sockets: [Int32] = [0, 0]
        let type = Int32(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue)
        let child = socketpair(AF_UNIX, type, 0, &sockets) == 0 ? fork() : -1
        guard child >= 0 else {
            Self.reportFailure(errno, of: words)
            return nil
        }
        close(sockets[child == 0 ? 0 : 1])
        if child == 0 {
            let channel = GuardChannel(socket: sockets[1])
            CommandGuard(parent: parent, channel: channel, gracePeriod: gracePeriod)
                .run(lastArguments: words.count, sharesTerminal: terminal >= 0)
            _exit(0)
        }
        self.words = words
        sharesTerminal = terminal >= 0
        guardID = child
        channel = GuardChannel(socket: sockets[0])
        processes = ProcessTree(without: child)
    }

    /// Returns once the command runs. Reports why it cannot, and returns false.
    func start(fence: String, until end: Instant) -> Bool {
        channel.send(fence)
        allow(until: end)
        // `poll` reports a guard that has ended.
        guard case .message(let text) = channel.receive(waits: true), let error = Int32(text),
            error != 0
        else { return true }
        Self.reportFailure(error, of: words)
        return false
    }

    /// Lets the command run until this time.
    func allow(until end: Instant) { channel.send("\(end.nanoseconds)") }

    /// A change is followed by SIGCHLD.
    mutating func poll() -> Status {
        while case let ended = waitpid(-1, nil, WNOHANG), ended > 0 {
            if ended == guardID { isGuardReaped = true }
        }
        guard status == .running else { return status }
        switch channel.receive(waits: false) {
        case .message(let text): status = .exited(code: Int32(text) ?? 1)
        case .closed: status = .unguarded
        case .nothing: break
        }
        return status
    }

    /// Ends the guard. Background processes of a command that has exited keep running.
    mutating func dismissGuard() {
        guard !isGuardReaped else { return }
        kill(guardID, SIGKILL)
        waitpid(guardID, nil, 0)
        isGuardReaped = true
    }

    private static func reportFailure(_ error: Int32, of words: [String]) {
        let isShellLine = words.count == 1 && words[0].contains(" ")
        Output.error(
            "parley: \(words[0]): \(String(cString: strerror(error)))"
                + (isShellLine ? "; to run a shell command line, use sh -c '...'" : ""))
    }
}

/// The connection between `parley` and the guard. It closes when either of them ends.
///
/// The guard gets the fence, and then each new end of the lease. It sends the `errno` of starting
/// the command, or 0, and then the command's exit code.
struct GuardChannel {
    enum Input {
        case message(String)
        case nothing
        case closed
    }

    let socket: Int32

    /// Never blocks. A guard that misses a renewal stops the command early, which is safe.
    func send(_ text: String) {
        _ = Glibc.send(socket, text, text.utf8.count, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL))
    }

    func receive(waits: Bool) -> Input {
        var buffer = [UInt8](repeating: 0, count: 256)
        while true {
            let count = recv(socket, &buffer, buffer.count, waits ? 0 : Int32(MSG_DONTWAIT))
            if count > 0 { return .message(String(decoding: buffer[..<count], as: UTF8.self)) }
            if count < 0, errno == EINTR { continue }
            return count < 0 && errno == EAGAIN ? .nothing : .closed
        }
    }
}
