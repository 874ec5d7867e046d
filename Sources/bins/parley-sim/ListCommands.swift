import ProgramKit
import SimNet

/// The commands `checkers` and `subjects`. Each returns the exit code.
enum ListCommands {
    static func printCheckers(_ arguments: inout Arguments) throws(UsageError) -> Int32 {
        if let word = arguments.next() { throw UsageError.unknown(word) }
        for line in Promises.table.split(separator: "\n") {
            let name = String(line.prefix(while: { $0 != ":" }))
            printRow(name, String(line.dropFirst(name.count + 2)))
        }
        return 0
    }

    static func printSubjects(_ arguments: inout Arguments) throws(UsageError) -> Int32 {
        if let word = arguments.next() { throw UsageError.unknown(word) }
        print("What the clients do:")
        for subject in Subject.clients { printSubject(subject) }
        print("\nWhat goes wrong:")
        for subject in Subject.faults { printSubject(subject) }
        return 0
    }

    private static func printSubject(_ subject: Subject) {
        let mixes: [String] = subject.mixes.map { $0.rawValue }
        printRow(subject.name, subject.summary)
        printRow("", "mixes: " + mixes.joined(separator: ", "))
    }

    private static func printRow(_ name: String, _ text: String) {
        let padding = String(repeating: " ", count: Swift.max(2, 22 - name.count))
        print("\(name)\(padding)\(text)")
    }
}
