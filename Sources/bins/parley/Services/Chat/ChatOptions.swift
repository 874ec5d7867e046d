import LiveCodecs
import ProgramKit
import Protocols
import TerminalClient

/// The options of `parley chat`.
struct ChatOptions {
    var urls: [WebSocketURL] = []
    /// The nodes that were given with `ws://` or `http://`, which rules out TLS.
    var plaintextURLs: [WebSocketURL] = []
    var chat = ChatApp.Settings(nodes: "", user: "", seed: randomNumber())
    var timeout = Interval.seconds(10)
    var isPlain = false
    /// True if lines that start with a slash are commands: the input is a terminal, or `--commands`
    /// was given.
    var allowsCommands: Bool

    static let usage = """
        usage: parley chat [options]

        A chat client for the terminal: connect, choose or create a room, and talk. If a node
        fails, the client fails over to the next one without losing or duplicating messages.

          --node ADDR      a node, such as 127.0.0.1:8081. List all nodes, with commas or by
                           repeating the option. Default: PARLEY_NODES, or the three nodes of
                           parley up (127.0.0.1:8081 to 8083), or those of the other commands
          --user NAME      your name. Default: PARLEY_USER, or a form with your login name
          --room NAME      join this room immediately
          --create         create it as a public room if it does not exist
          --no-create      fail if the room does not exist (default)
          --plain          line mode instead of full screen; automatic if standard input or
                           output is not a terminal. Requires a user and --room
          --commands       run slash commands even if standard input is not a terminal
          --timeout SEC    line mode only: how long to try to join the room at the start, and
                           to deliver pending lines at the end (default 10)

        Keys
          form       Tab next field, Enter connect, Escape quit
          rooms      arrows select, Enter join, c create, d delete, r refresh, Escape disconnect, q quit
          chat       Enter send, PgUp and PgDn scroll, Escape back to the room list
          everywhere Ctrl-C quit

        On a terminal, lines that start with a slash are commands. Lines from a pipe or a file are
        sent verbatim, unless --commands is given.
          /members   list the users in the room
          /delete    delete this room, if you created it (full screen only)
          /leave     return to the room list (full screen only)
          /rooms     list all rooms (line mode only)
          /quit      send pending lines and leave, as at the end of the input
          /help      list the commands (full screen only)
          //text     send /text

        In line mode, messages go to standard output and notices to standard error. Blank lines
        are skipped. If a line cannot be sent, its number is reported.
        Exit codes: 0 everything was sent; 1 no node is available, a line was refused or not
        acknowledged, or the terminal does not support full screen; 2 bad arguments; 128 plus
        the signal number if a signal stopped it, such as 130 for Ctrl-C.
        In line mode, SIGTERM acts as the end of the input, and a closed output exits with 141.

        If the nodes require a token, see parley access --help.
        """

    /// Parses the arguments. Environment variables supply the defaults.
    init(
        _ arguments: inout Arguments, environment: (String) -> String?, isTerminal: Bool,
        isInputTerminal: Bool
    ) throws(UsageError) {
        allowsCommands = isInputTerminal
        while let option = arguments.next() {
            switch option {
            case "--create": chat.createsRoom = true
            case "--no-create": chat.createsRoom = false
            case "--plain": isPlain = true
            case "--commands": allowsCommands = true
            case "--node": try addNodes(arguments.value(of: option), of: option)
            case "--user": try setUser(arguments.value(of: option), of: option)
            case "--room": chat.room = try validatedName(arguments.value(of: option), of: option)
            case "--timeout": timeout = try arguments.duration(of: option)
            default: throw .unknown(option)
            }
        }
        if !isTerminal { isPlain = true }
        if urls.isEmpty {
            // An empty variable counts as unset.
            let configured = environment("PARLEY_NODES") ?? ""
            try addNodes(
                configured.isEmpty ? ClusterLocator.defaultChatNodes() : configured,
                of: "PARLEY_NODES")
        }
        chat.nodes = urls.map(\.address).joined(separator: ",")
        if chat.user.isEmpty, let name = environment("PARLEY_USER"), !name.isEmpty {
            try setUser(name, of: "PARLEY_USER")
        }
        if isPlain {
            if chat.user.isEmpty { throw UsageError("--user is missing") }
            if chat.room.isEmpty { throw UsageError("--room is missing") }
        } else if chat.user.isEmpty {
            chat.user = environment("USER") ?? ""
        }
    }

    /// An explicit user name, unlike the login name, skips the connection form.
    private mutating func setUser(_ name: String, of option: String) throws(UsageError) {
        chat.user = try validatedName(name, of: option)
        chat.connectsImmediately = true
    }

    private mutating func addNodes(_ list: String, of option: String) throws(UsageError) {
        for text in NodeAddresses.list(list) {
            guard let url = NodeAddresses.webSocket(text) else {
                throw UsageError("\(option): \(text) is not an address such as 127.0.0.1:8081")
            }
            urls.append(url)
        }
        plaintextURLs += NodeAddresses.plaintext(in: list)
        if urls.isEmpty { throw UsageError("\(option) lists no nodes") }
    }

    private func validatedName(_ name: String, of option: String) throws(UsageError) -> String {
        guard !name.isEmpty else { throw UsageError("\(option) is empty") }
        // This replaces the invalid bytes of a variable.
        guard !name.unicodeScalars.contains("\u{FFFD}") else {
            throw UsageError("\(option) is not UTF-8")
        }
        guard name.utf8.count <= TextRules.maximumName else {
            throw UsageError("\(option) is longer than \(TextRules.maximumName) bytes")
        }
        return name
    }
}
