import Glibc
import ProgramKit

/// Starts other programs.
enum Subprocess {
    /// The environment of this process, without the empty variables. Values need not be UTF-8.
    static var environment: [String: [UInt8]] {
        var variables: [String: [UInt8]] = [:]
        var next = environ
        while let entry = next.pointee {
            let parts = UnsafeRawBufferPointer(start: entry, count: strlen(entry))
                .split(separator: UInt8(ascii: "="), maxSplits: 1)
            if parts.count == 2 {
                variables[String(decoding: parts[0], as: UTF8.self)] = Array(parts[1])
            }
            next += 1
        }
        return variables
    }

    /// The directory of this program.
    static func programDirectory() throws -> String {
        SetupFiles.parent(of: try SetupFiles.resolved("/proc/self/exe")) ?? ""
    }

    /// Runs a command, of which only the errors are shown. Returns true if it succeeds.
    static func run(_ command: String...) throws -> Bool {
        let child = try start(command, environment: environment, log: nil)
        var status: Int32 = 0
        return waitpid(child, &status, 0) == child && status == 0
    }

    /// - Parameter log: The file to append all output to. The process then has its own session, so
    ///   that it outlives the shell and the terminal.
    static func start(
        _ command: [String], environment: [String: [UInt8]], log: String?
    ) throws -> pid_t {
        // An inherited pipe would keep its reader, such as make, waiting for the child.
        for file in Files.names(in: "/proc/self/fd").compactMap({ Int32($0) }) where file > 2 {
            _ = fcntl(file, F_SETFD, FD_CLOEXEC)
        }
        // If the caller ignores this signal, exit statuses are discarded.
        signal(SIGCHLD, SIG_DFL)
        var actions = posix_spawn_file_actions_t()
        var attributes = posix_spawnattr_t()
        posix_spawn_file_actions_init(&actions)
        posix_spawnattr_init(&attributes)
        let argv = cStrings(command.map { Array($0.utf8) })
        let envp = cStrings(environment.map { Array("\($0)=".utf8) + $1 })
        defer {
            posix_spawn_file_actions_destroy(&actions)
            posix_spawnattr_destroy(&attributes)
            for string in argv + envp { free(string) }
        }
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        posix_spawn_file_actions_addopen(
            &actions, 1, log ?? "/dev/null", O_WRONLY | O_CREAT | O_APPEND, 0o666)
        if log != nil {
            posix_spawn_file_actions_adddup2(&actions, 1, 2)
            posix_spawnattr_setflags(&attributes, newSession)
        }
        var child: pid_t = 0
        let code = posix_spawnp(&child, command[0], &actions, &attributes, argv, envp)
        guard code == 0 else { throw SetupError(at: command[0], code: code) }
        return child
    }

    /// POSIX_SPAWN_SETSID, a GNU extension that Swift's Glibc module omits.
    private static let newSession: Int16 = 0x80

    private static func cStrings(_ strings: [[UInt8]]) -> [UnsafeMutablePointer<CChar>?] {
        strings.map { strdup($0.map { CChar(truncatingIfNeeded: $0) } + [0]) } + [nil]
    }
}
