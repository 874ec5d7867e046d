import ProgramKit
import Protocols

/// The arguments that `parley cache` and `parley register` share.
struct KeyArguments {
    /// The path of the service, such as `/cache`.
    let root: String
    private(set) var nodes: NodeClient
    private(set) var positional: [String]
    private(set) var prefix: String?
    /// The arguments have a `--`, after which a dash does not stand for standard input.
    private let isLiteral: Bool

    /// Each option is offered to `parseOption` first.
    init(
        _ action: String, at root: String, _ arguments: inout Arguments,
        prefixActions: [String] = ["list", "watch"],
        parseOption: (String, inout Arguments) throws(UsageError) -> Bool = { _, _ in false }
    ) throws(UsageError) {
        var positional: [String] = []
        var prefix: String?
        var version: Int?
        var isLiteral = false
        nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--":
                isLiteral = true
                positional += arguments.takeRemaining()
            case "--prefix" where prefixActions.contains(action):
                guard prefix == nil else { throw UsageError("give --prefix only once") }
                prefix = try arguments.value(of: argument)
            case "--if-version" where action == "set" || action == "delete":
                version = try arguments.number(of: argument, in: 0...Int.max)
            case _ where argument.hasPrefix("--"): return try parseOption(argument, &arguments)
            default: positional.append(argument)
            }
            return true
        }
        for key in positional.prefix(action == "set" ? 1 : .max) {
            try RequestFields.checkName(key)
        }
        if prefix != nil, !positional.isEmpty {
            throw UsageError("give a key or --prefix, not both")
        }
        if action == "set", positional.count > 2 {
            throw UsageError(
                "'\(positional[2])' is an unexpected argument: put quotes around the value")
        }
        if action == "delete", version != nil, positional.count != 1 {
            throw UsageError("--if-version needs exactly one key")
        }
        nodes.version = version
        self.root = root
        self.positional = positional
        self.prefix = prefix
        self.isLiteral = isLiteral
    }

    /// The path of the first key, or else of the keys with the prefix.
    var path: String {
        positional.first.map(path(of:)) ?? "\(root)?prefix=\(pathSegment(prefix ?? ""))"
    }

    func path(of key: String) -> String { "\(root)/\(pathSegment(key))" }

    /// The argument after the key, or for `-` standard input without its final newline.
    func value() throws(UsageError) -> String {
        guard positional[1] == "-", !isLiteral else { return positional[1] }
        var text = try Files.text(of: "-")
        if text.last == "\n" { text.removeLast() }
        return text
    }
}
