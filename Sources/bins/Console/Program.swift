import CBuild

/// The commit that this program was built from.
public let builtFrom = String(cString: build_commit())

/// A program that has several commands, such as `parley chat`.
public struct Program: Sendable {
    /// One of them.
    public struct Command: Sendable {
        let name: String
        let usage: String
        let takesForeignWords: Bool
        let run: @Sendable (inout Arguments) throws -> Int32

        /// Makes a command.
        ///
        /// - Parameters:
        ///   - takesForeignWords: some words are another program's, or names of files. Then `run` itself must meet
        ///     `--help`, and words that are not UTF-8 (`SystemText`).
        ///   - run: does what the words after the name say, and returns the exit code.
        public init(
            _ name: String, _ usage: String, takesForeignWords: Bool = false,
            run: @escaping @Sendable (inout Arguments) throws -> Int32
        ) {
            self.name = name
            self.usage = usage
            self.takesForeignWords = takesForeignWords
            self.run = run
        }
    }

    private let name: String
    private let overview: String
    private let commands: [Command]

    /// Makes a program.
    ///
    /// - Parameter overview: what `--help` prints when no command is named.
    public init(_ name: String, _ overview: String, _ commands: [Command]) {
        self.name = name
        self.overview = overview
        self.commands = commands
    }

    /// Does what the words say; returns the exit code, which is 2 for words that make no sense.
    public func run(_ words: some Collection<String>) -> Int32 {
        guard let first = words.first else {
            Output.error(overview)
            return 2
        }
        var rest = Arguments(words.dropFirst())
        if first == "--version" {
            Output.line("\(name) \(String(cString: build_version())), commit \(builtFrom)")
            return 0
        }
        if ["help", "--help", "-h"].contains(first) {
            let asked = commands.first { $0.name == rest.rest.first }
            Output.line(asked?.usage ?? overview)
            return 0
        }
        guard let command = commands.first(where: { $0.name == first }) else {
            return misuse("there is no command '\(first)'", "\(name) --help")
        }
        let isHelp = { $0 == "--help" || $0 == "-h" }
        // What stands behind `--` is for another program.
        if !command.takesForeignWords,
            rest.rest.prefix(while: { $0 != "--" }).contains(where: isHelp)
        {
            Output.line(command.usage)
            return 0
        }
        do {
            if !command.takesForeignWords {
                for word in rest.rest { _ = try SystemText.checked(word) }
            }
            return try command.run(&rest)
        } catch let error as UsageError {
            guard !error.asksForHelp else {
                Output.line(command.usage)
                return 0
            }
            return misuse(error.text, "\(name) \(first) --help")
        } catch {
            Output.error("\(name): \(error)")
            return (error as? any ExitCoded)?.exitCode ?? 1
        }
    }

    private func misuse(_ text: String, _ help: String) -> Int32 {
        Output.error("\(name): \(text)\n'\(help)' says what there is")
        return 2
    }
}

/// An error after which a program ends with another code than 1.
public protocol ExitCoded: Error {
    /// The code.
    var exitCode: Int32 { get }
}
