import Glibc
import ProgramKit
import Protocols

/// `parley down`: stops the nodes of `parley up`.
enum DownCommand {
    static let usage = """
        usage: parley down [--timeout TIME]

        Stops the nodes that parley up has started in this directory. Their data stays in .parley.

          --timeout TIME   how long the nodes may take to disconnect their clients before they
                           are killed. Default: DOWN_SECONDS, or 15s
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        var timeout = Interval.seconds(
            Int64(try Arguments.number(fromVariable: "DOWN_SECONDS", in: 0...86_400) ?? 15))
        while let option = arguments.next() {
            guard option == "--timeout" else { throw UsageError.unknown(option) }
            timeout = try arguments.duration(of: option)
        }
        guard SetupFiles.exists(LocalNode.stateDirectory) else {
            Output.line("No nodes are running in this directory.")
            return 0
        }
        let nodes = try LocalNode.lockAll().map { (node: $0, process: $0.process) }
        let slow = stop(nodes.compactMap(\.process), with: SIGTERM, within: timeout)
        if let stuck = stop(slow, with: SIGKILL, within: .seconds(30)).first {
            throw SetupError("process \(stuck.id) does not exit, even after SIGKILL")
        }
        for (node, process) in nodes {
            node.removePIDFile()
            if let killed = slow.first(where: { $0.id == process?.id }) {
                Output.line(
                    "\(node.name) did not stop in time and was killed (process \(killed.id))")
            } else {
                Output.line("\(node.name) \(process == nil ? "was not running" : "has stopped")")
            }
        }
        Output.line("The data stays in .parley/; rm -r .parley deletes it.")
        return 0
    }

    /// Returns the processes that are still running after the timeout.
    private static func stop(
        _ processes: [NodeProcess], with signal: Int32, within timeout: Interval
    ) -> [NodeProcess] {
        for process in processes { kill(process.id, signal) }
        let deadline = NodeClient.now + timeout
        var running = processes
        while !running.isEmpty, NodeClient.now < deadline {
            usleep(50_000)
            running.removeAll(where: \.hasExited)
        }
        return running
    }
}
