import Console
import EdgeCodecs
import LiveNet
import Protocols
import TerminalClient

/// The options of `parley chat`.
struct ChatOptions {
    var urls: [WebSocketURL] = []
    var chat = ChatApp.Settings(nodes: "", user: "", seed: randomNumber())
    var timeout = Interval.seconds(10)
    var isPlain = false
    /// True if lines that start with a slash are commands: the input is a terminal, or `--commands`
    /// was given.
    var obeysCommands: Bool

    /// The nodes that `make up` starts.
    private static let localNodes = "127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083"

    static let usage = """
        usage: parley chat [options]

        A chat client for the terminal: connect, choose or make a room, talk. When a node is lost it
        goes to the next one by itself, misses nothing and says nothing twice.

          --node ADDR      a node, such as 127.0.0.1:8081; several with commas between them, or the
                           option several times; give all nodes. Else PARLEY_NODES, else the three
                           nodes of make up: 127.0.0.1:8081 to 8083
          --url URL        the same
          --user NAME      who you are; else PARLEY_USER, else the form begins with your login name
          --room NAME      go to this room at once; it is made if there is none
          --create         make the room if there is none (the default)
          --no-create      fail if there is no such room
          --plain          line by line, without a screen; so it is also when the standard input or
                           output is no terminal. It takes --user and --room
          --commands       obey commands also when the standard input is no terminal
          --timeout SEC    line by line only: give up when no room could be entered for so long at
                           the start, or lines not delivered at the end (default 10)

        Keys
          form       Tab the other field, Enter connect, Escape quit
          rooms      arrows choose, Enter join, c create, d delete, r refresh, Escape disconnect, q quit
          chat       Enter says the line, PgUp and PgDn scroll, Escape back to the rooms
          everywhere Ctrl-C quit

        On a terminal, lines that begin with a slash are commands. From a pipe or a file every line is said
        as it is, without --commands:
          /members   who is in the room
          /delete    delete this room, if you made it (on a screen)
          /leave     back to the rooms (on a screen)
          /rooms     all rooms (line by line)
          /quit      send what is pending and leave; so does the end of the input
          /help      the commands (on a screen)
          //text     says /text

        Line by line, messages go to the standard output and notices to the standard error. Empty lines
        are passed over. If a line cannot be said, its number is told.
        Exit codes: 0 everything was sent; 1 no node serves, a line was refused or not
        acknowledged, or the terminal cannot show a screen; 2 bad arguments; 128 and the number of
        a signal that ended it, such as 130 for Ctrl-C.

        If the nodes want a token: parley access --help says where it is looked for.
        """

    /// Parses the arguments. Environment variables supply the defaults.
    init(
        _ words: inout Arguments, environment: (String) -> String?, isTerminal: Bool,
        isTyped: Bool
    ) throws(UsageError) {
        obeysCommands = isTyped
        while let option = words.next() {
            switch option {
            case "--create": chat.createsRoom = true
            case "--no-create": chat.createsRoom = false
            case "--plain": isPlain = true
            case "--commands": obeysCommands = true
            case "--url", "--node": try addNodes(words.value(of: option), of: option)
            case "--user": try setUser(words.value(of: option), of: option)
            case "--room": chat.room = try checked(words.value(of: option), of: option)
            case "--timeout": timeout = try words.time(of: option)
            default: throw .unknown(option)
            }
        }
        if !isTerminal { isPlain = true }
        if urls.isEmpty {
            // An empty variable counts as unset.
            let named = environment("PARLEY_NODES") ?? ""
            try addNodes(named.isEmpty ? Self.localNodes : named, of: "PARLEY_NODES")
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
        chat.user = try checked(name, of: option)
        chat.connectsAtOnce = true
    }

    private mutating func addNodes(_ list: String, of option: String) throws(UsageError) {
        for text in NodeAddresses.list(list) {
            guard let url = NodeAddresses.webSocket(text) else {
                throw UsageError("\(option): \(text) is no address such as 127.0.0.1:8081")
            }
            urls.append(url)
        }
        if urls.isEmpty { throw UsageError("\(option) names no node") }
    }

    private func checked(_ name: String, of option: String) throws(UsageError) -> String {
        guard !name.isEmpty else { throw UsageError("\(option) is empty") }
        guard SystemText.isText(name) else { throw UsageError("\(option) is not UTF-8") }
        guard name.utf8.count <= TextRules.maximumName else {
            throw UsageError("\(option) is longer than \(TextRules.maximumName) bytes")
        }
        return name
    }
}
