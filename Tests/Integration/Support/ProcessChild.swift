import Glibc
import Synchronization

/// How a process ended.
enum ProcessEnd: Equatable {
    case exited(Int32)
    case killed(Int32)
}

/// A child process. It is killed when the object is released, and by `ProcessGuard` if the tests crash.
final class ChildProcess {
    let id: pid_t
    private(set) var end: ProcessEnd?

    /// Starts a program with exactly these variables; its output is appended to a file.
    init(_ path: String, _ arguments: [String], environment: [String: String], output: String)
        throws
    {
        id = try ChildProcess.spawner.run {
            var actions = posix_spawn_file_actions_t()
            posix_spawn_file_actions_init(&actions)
            defer { posix_spawn_file_actions_destroy(&actions) }
            posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
            posix_spawn_file_actions_addopen(
                &actions, 1, output, O_WRONLY | O_CREAT | O_APPEND, 0o640)
            posix_spawn_file_actions_adddup2(&actions, 1, 2)
            return try ChildProcess.spawn(path, arguments, environment, &actions)
        }
        ProcessGuard.shared.add(id)
    }

    deinit { kill() }

    /// A thread with a descriptor table of its own, which holds only the standard streams.
    ///
    /// Until it calls `exec`, a child has a copy of each descriptor of the thread that spawned it. A
    /// concurrent test that closes a listener or a lock file could not open it again in that time.
    private static let spawner: ThreadPool = {
        // Swift does not import GNU extensions.
        typealias CloseRange = @convention(c) (UInt32, UInt32, Int32) -> Int32
        let pool = ThreadPool(threads: 1)
        try? pool.run {
            // A signal handler on this thread would not find its descriptors.
            var all = sigset_t()
            sigfillset(&all)
            pthread_sigmask(SIG_BLOCK, &all, nil)
            guard let symbol = dlsym(nil, "close_range") else { return }
            let closeRangeUnshare: Int32 = 2
            _ = unsafeBitCast(symbol, to: CloseRange.self)(3, .max, closeRangeUnshare)
        }
        return pool
    }()

    fileprivate static func spawn(
        _ path: String, _ arguments: [String], _ environment: [String: String],
        _ actions: inout posix_spawn_file_actions_t
    ) throws -> pid_t {
        var argv = ([path] + arguments).map { strdup($0) } + [nil]
        var envp = environment.map { strdup("\($0.key)=\($0.value)") } + [nil]
        defer { for word in argv + envp { free(word) } }
        // A child would keep the sockets and files of other tests open, and count them as its own.
        for name in names(in: "/proc/self/fd", prefix: "") {
            guard let descriptor = Int32(name), descriptor > 2 else { continue }
            posix_spawn_file_actions_addclose(&actions, descriptor)
        }
        // The threads on which tests run block signals, and a child inherits that.
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var none = sigset_t()
        sigemptyset(&none)
        posix_spawnattr_setsigmask(&attributes, &none)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
        var id = pid_t()
        let code = posix_spawn(&id, path, &actions, &attributes, &argv, &envp)
        guard code == 0 else { throw LiveFailure("\(path) does not start: \(code)") }
        return id
    }

    /// Sends a signal, unless the process has ended.
    func signal(_ number: Int32) {
        if !hasExited { _ = Glibc.kill(id, number) }
    }

    /// Sends SIGKILL and reaps the process.
    func kill() {
        guard !hasExited else { return }
        _ = Glibc.kill(id, SIGKILL)
        reap(options: 0)
    }

    var hasExited: Bool {
        if end == nil { reap(options: WNOHANG) }
        return end != nil
    }

    /// Waits until the process exits.
    func waitForExit(within seconds: Double = 30) throws -> ProcessEnd {
        try eventually("process \(id) ends", within: seconds) { hasExited }
        return end!
    }

    private func reap(options: Int32) {
        var status: Int32 = 0
        var reaped: pid_t
        repeat { reaped = waitpid(id, &status, options) } while reaped < 0 && errno == EINTR
        guard reaped == id else { return }
        let signal = status & 0x7F
        end = signal == 0 ? .exited(status >> 8 & 0xFF) : .killed(signal)
        ProcessGuard.shared.remove(id)
    }

    /// A line of `/proc/<id>/status` such as `VmRSS`, in bytes.
    func memory(_ name: String) -> Int? {
        let text = String(decoding: contents(of: "/proc/\(id)/status"), as: UTF8.self)
        for line in text.split(separator: "\n") where line.hasPrefix(name + ":") {
            let argv = line.split { $0 == " " || $0 == "\t" }
            return argv.count > 1 ? Int(argv[1]).map { $0 * 1024 } : nil
        }
        return nil
    }
}

/// Runs a program to completion, and returns its combined standard output and standard error.
func runToEnd(
    _ path: String, _ arguments: [String], _ environment: [String: String] = [:],
    within seconds: Double = 30
) throws -> (end: ProcessEnd, text: String) {
    let directory = TemporaryDirectory()
    let output = directory.path + "/output"
    let process = try ChildProcess(path, arguments, environment: environment, output: output)
    let end = try process.waitForExit(within: seconds)
    return (end, String(decoding: contents(of: output), as: UTF8.self))
}

/// A shell that kills the remaining processes if the tests crash. It reads their ids from a pipe, which
/// is closed when the tests end.
final class ProcessGuard: Sendable {
    static let shared = ProcessGuard()

    private let pipe: Mutex<Int32>

    private static let script = """
        trap '' INT TERM HUP
        ids=' '; mounts=''
        while read -r line; do
          id=${line#?}
          case $line in
            +*) ids="$ids$id " ;;
            -*) ids="${ids%% $id *} ${ids#* $id }" ;;
            m*) mounts="$id $mounts" ;;
          esac
        done
        for id in $ids; do kill -9 "$id"; done
        for mount in $mounts; do umount -l "$mount" && rmdir "$mount"; done
        """

    private init() {
        var ends: [Int32] = [-1, -1]
        precondition(Glibc.pipe(&ends) == 0, "no pipe")
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, ends[0], 0)
        posix_spawn_file_actions_addopen(&actions, 1, "/dev/null", O_WRONLY, 0)
        posix_spawn_file_actions_adddup2(&actions, 1, 2)
        let path = ["PATH": "/usr/sbin:/usr/bin:/sbin:/bin"]
        let started = try? ChildProcess.spawn("/bin/sh", ["-c", Self.script], path, &actions)
        precondition(started != nil, "no shell")
        close(ends[0])
        pipe = Mutex(ends[1])
    }

    func add(_ id: pid_t) { send("+\(id)") }
    func remove(_ id: pid_t) { send("-\(id)") }
    func addMount(_ path: String) { send("m\(path)") }

    private func send(_ line: String) {
        let bytes = Array("\(line)\n".utf8)
        pipe.withLock { _ = Glibc.write($0, bytes, bytes.count) }
    }
}
