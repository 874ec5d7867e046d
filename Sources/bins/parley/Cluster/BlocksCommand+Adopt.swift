import LiveLoop
import ProgramKit
import Protocols

// `parley blocks adopt`.
extension BlocksCommand {
    /// Returns the exit code.
    static func adoptDirectories(of names: [String], among nodes: [NodeClient]) throws -> Int32 {
        let reachable = try nodes.map { (name: try report(of: $0).node, client: $0) }
        var code: Int32 = 0
        for name in names {
            // A replacement such as node3.2 is also known as node3.
            let found = reachable.first { $0.name == name || $0.name.hasPrefix(name + ".") }
            guard let (name, node) = found else {
                Output.error("parley: \(name) is not among the nodes that have answered")
                code = max(code, 3)
                continue
            }
            try post("/blocks/adopt-directory", to: node)
            let status = try wait(at: node) { $0.images.directory == .own ? 0 : 1 }.images.directory
            if status == .own {
                Output.line("\(name) uses its image directory")
            } else {
                let problem = status.advice?.problem ?? "is not adopted yet"
                Output.error("parley: the image directory of \(name) \(problem)")
                code = max(code, 1)
            }
        }
        return code
    }
}
