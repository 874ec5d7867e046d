import ProgramKit

/// `parley completion bash`: prints a shell completion script.
enum Completion {
    static let usage = """
        usage: parley completion bash

        Prints a bash completion script for parley. To load it:

            source <(parley completion bash)
        """

    /// The words that may follow each word.
    private static var candidates: [(key: String, words: [String])] {
        let commands = parley.commands.map { (key: $0.name, words: actions(of: $0)) }
        return [("parley", commands.map(\.key) + ["--help", "--version"])]
            + commands.filter { !$0.words.isEmpty }
    }

    /// Reads the actions from the command's help, such as `parley source get|delete QUEUE ID`.
    private static func actions(of command: Program.Command) -> [String] {
        // Its help has a table instead, because it also serves the prompt.
        guard command.name != "images" else {
            return [
                "status", "discover", "send-image", "list", "uploads", "get-image", "delete-image",
            ]
        }
        let actions = command.usage.split(separator: "\n").flatMap { line -> [Substring] in
            let words = Array(line.split(separator: " ").drop { $0 == "usage:" })
            guard words.count > 2, words[0] == "parley", words[1] == command.name,
                words[2].first?.isLowercase == true
            else { return [] }
            return words[2].split(separator: "|")
        }
        return Set(actions).sorted().map(String.init)
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        guard arguments.next() == "bash" else { throw UsageError("completion supports only bash") }
        if let argument = arguments.next() { throw UsageError.unknown(argument) }
        let cases = Self.candidates.map {
            "        \($0.key)) words=\"\($0.words.joined(separator: " "))\" ;;"
        }
        Output.line(
            """
            _parley() {
                local words="--node --timeout --json --help"
                case ${COMP_WORDS[COMP_CWORD - 1]##*/} in
            \(cases.joined(separator: "\n"))
                esac
                COMPREPLY=($(compgen -W "$words" -- "${COMP_WORDS[COMP_CWORD]}"))
            }
            complete -F _parley parley
            """)
        return 0
    }
}
