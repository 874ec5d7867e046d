import Console
import Protocols

/// `parley completion bash`: prints a shell completion script.
enum Completion {
    static let usage = """
        usage: parley completion bash

        Prints what bash needs to complete parley's commands:

            source <(parley completion bash)
        """

    private static let words: KeyValuePairs<String, String> = [
        "parley":
            "chat lock queue cache images status cluster access doctor backup restore completion --help --version",
        "lock": "run list", "queue": "send receive ack nack stats", "cache": "get set delete",
        "images": "status discover send-image list get-image delete-image",
        "cluster": "status create add replace remove transfer",
        "access": "key token show revoke allow", "completion": "bash",
    ]

    static func run(_ words: inout Arguments) throws -> Int32 {
        guard words.next() == "bash" else { throw UsageError("completion takes bash") }
        if let word = words.next() { throw UsageError.unknown(word) }
        let cases = Self.words.map { "        \($0.key)) words=\"\($0.value)\" ;;" }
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
