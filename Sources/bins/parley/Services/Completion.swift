/// `parley completion bash`: prints a shell completion script.
enum Completion {
    static let usage = """
        usage: parley completion bash

        Prints a bash completion script for parley. To load it:

            source <(parley completion bash)
        """

    private static let candidates: KeyValuePairs<String, String> = [
        "parley":
            "up down chat room lock queue schedule source cache images status cluster access doctor blocks backup restore export erase completion --help --version",
        "lock": "run list", "schedule": "set list get delete", "cache": "get set increment delete",
        "queue": "send receive ack nack extend stats purge "
            + JobCommand.actions.joined(separator: " "),
        "images": "status discover send-image list get-image delete-image",
        "cluster": "init install renew status create add replace remove transfer",
        "blocks": "list verify give-up",
        "access": "key token show revoke allow", "completion": "bash",
        "room": "list delete close reopen users add remove inbox", "source": "set list get delete",
    ]

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        guard arguments.next() == "bash" else { throw UsageError("completion supports only bash") }
        if let argument = arguments.next() { throw UsageError.unknown(argument) }
        let cases = Self.candidates.map { "        \($0.key)) words=\"\($0.value)\" ;;" }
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
