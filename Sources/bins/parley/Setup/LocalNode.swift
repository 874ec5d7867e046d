import Glibc
import LiveCodecs
import LiveServer
import ProgramKit

/// One of the three nodes of `parley up`, with its files in `.parley/nodeN`.
struct LocalNode {
    static let stateDirectory = ".parley"

    let number: Int
    /// An absolute path.
    let directory: String

    /// Returns the nodes of the current directory. Concurrent commands could start a node twice, so
    /// they are locked out.
    static func lockAll() throws -> [LocalNode] {
        try SetupFiles.lock("\(stateDirectory)/lock", against: "parley up or parley down")
        let current = try SetupFiles.resolved(".")
        return (1...3).map {
            LocalNode(number: $0, directory: "\(current)/\(stateDirectory)/node\($0)")
        }
    }

    var name: String { "node\(number)" }
    var dataDirectory: String { directory + "/data" }
    var logFile: String { directory + "/log" }
    private var pidFile: String { directory + "/pid" }
    /// The former PID file of a stopped node. It keeps its space, so that a node can start on a full disk.
    private var spareFile: String { directory + "/.spare" }

    /// Nil unless the node is running. A stale ID may belong to another process by now, so the
    /// program and its data directory must be this node's.
    var process: NodeProcess? {
        guard let id = (try? SetupFiles.words(in: pidFile))?.first.flatMap({ pid_t($0) }) else {
            return nil
        }
        let process = NodeProcess(id: id)
        let isNode = ["/parley-node", "/parley-node (deleted)"].contains(
            where: process.program.hasSuffix)
        guard isNode, let data = process.variable("DATA_DIR") else { return nil }
        // If the directory has been renamed, only the process's working directory has followed it.
        let suffix = "/\(Self.stateDirectory)/\(name)/data"
        let current = (try? SetupFiles.resolved("/proc/\(id)/cwd")).map { $0 + suffix }
        return data == dataDirectory || data.hasSuffix(suffix) && current == dataDirectory
            ? process : nil
    }

    func start(_ program: String, environment: [String: [UInt8]]) throws -> NodeProcess {
        try SetupFiles.makeDirectory(dataDirectory, mode: 0o777)
        let id = try Subprocess.start([program], environment: environment, log: logFile)
        rename(spareFile, pidFile)
        let file = open(pidFile, O_WRONLY | O_CREAT | O_CLOEXEC, 0o666)
        let text = "\(id)\n"
        defer { close(file) }
        guard file >= 0, write(file, text, text.utf8.count) == text.utf8.count,
            ftruncate(file, text.utf8.count) == 0
        else {
            // `parley down` could not find it.
            defer { kill(id, SIGKILL) }
            throw SetupError(at: pidFile)
        }
        return NodeProcess(id: id)
    }

    func removePIDFile() { rename(pidFile, spareFile) }

    /// An error that includes the end of the node's log.
    func failure(_ problem: String) -> SetupError {
        let lines = (Files.contents(of: logFile) ?? []).suffix(16_384).split(separator: 0x0A)
            .suffix(15)
        return SetupError(
            "\(name) \(problem). The end of its log, \(Self.stateDirectory)/\(name)/log:\n"
                + lines.map { "    \(String(decoding: $0, as: UTF8.self))\n" }.joined()
                + "parley down stops the nodes that are running.")
    }
}

/// What /proc says about a node's process.
struct NodeProcess {
    let id: pid_t

    var program: String {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX) + 1)
        _ = readlink("/proc/\(id)/exe", &path, path.count - 1)
        return String(nulTerminated: path)
    }

    /// True once its ports and files are closed, which happens when its last thread exits. In a
    /// container without an init process, it then remains a zombie.
    var hasExited: Bool {
        guard let status = Files.contents(of: "/proc/\(id)/status") else { return true }
        let text = String(decoding: status, as: UTF8.self)
        return text.contains("State:\tZ") && text.contains("Threads:\t1\n")
    }

    func variable(_ name: String) -> String? {
        let prefix = "\(name)=".utf8
        return Files.contents(of: "/proc/\(id)/environ")?.split(separator: 0)
            .first { $0.starts(with: prefix) }
            .map { String(decoding: $0.dropFirst(prefix.count), as: UTF8.self) }
    }
}

extension Arguments {
    /// The number in an environment variable that provides an option's default; nil if it is unset.
    static func number(fromVariable name: String, in range: ClosedRange<Int>) throws -> Int? {
        guard let text = ClusterLocator.variable(name) else { return nil }
        var value = Arguments([SettingValue.trimmed(text)])
        return try value.number(of: name, in: range)
    }
}
