import CBuild
import Glibc

/// The commit that this program was built from.
public let buildCommit = String(cString: build_commit())

/// The name and version of each library inside the program. scripts/packaging/portable.sh adds the symbol.
private func bundledLibraries() -> String {
    guard let list = dlsym(nil, "parley_libraries") else {
        return "This build uses the system's libraries."
    }
    return String(cString: list.assumingMemoryBound(to: CChar.self))
}

/// A program with subcommands, such as `parley chat`.
public struct Program: Sendable {
    /// A subcommand and its help text.
    public struct Command: Sendable {
        public let name: String
        public let usage: String
        let takesRawArguments: Bool
        let run: @Sendable (inout Arguments) throws -> Int32

        /// - Parameters:
        ///   - takesRawArguments: Some arguments belong to another program. `run` must then handle
        ///     `--help` and call `CommandLine.requireUTF8` itself.
        ///   - run: Receives the arguments after the command's name and returns the exit code.
        public init(
            _ name: String, _ usage: String, takesRawArguments: Bool = false,
            run: @escaping @Sendable (inout Arguments) throws -> Int32
        ) {
            self.name = name
            self.usage = usage
            self.takesRawArguments = takesRawArguments
            self.run = run
        }
    }

    private let name: String
    private let overview: String
    public let commands: [Command]

    /// - Parameter overview: The text that `--help` prints when no command is given.
    public init(_ name: String, _ overview: String, _ commands: [Command]) {
        self.name = name
        self.overview = overview
        self.commands = commands
    }

    /// Runs the command that the arguments name and returns its exit code, or 2 for a usage error.
    public func run(_ commandLine: some Collection<String>) -> Int32 {
        guard let first = commandLine.first else {
            Output.error(overview)
            return 2
        }
        var arguments = Arguments(commandLine.dropFirst())
        if first == "--version" {
            Output.line("\(name) \(String(cString: build_version())), commit \(buildCommit)")
            if arguments.remaining.contains("--verbose") { Output.line(bundledLibraries()) }
            return 0
        }
        if ["help", "--help", "-h"].contains(first) {
            let requested = commands.first { $0.name == arguments.remaining.first }
            Output.line(requested?.usage ?? overview)
            return 0
        }
        guard let command = commands.first(where: { $0.name == first }) else {
            return reportUsageError("unknown command '\(first)'", "\(name) --help")
        }
        arguments.usage = command.usage
        let isHelp = { $0 == "--help" || $0 == "-h" }
        // Arguments after `--` belong to another program.
        if !command.takesRawArguments,
            arguments.remaining.prefix(while: { $0 != "--" }).contains(where: isHelp)
        {
            Output.line(command.usage)
            return 0
        }
        do {
            if !command.takesRawArguments { try CommandLine.requireUTF8() }
            return try command.run(&arguments)
        } catch let error as UsageError {
            guard !error.isHelpRequest else {
                Output.line(command.usage)
                return 0
            }
            return reportUsageError(error.message, "\(name) \(first) --help")
        } catch {
            Output.error("\(name): \(error)")
            return (error as? any ExitCodeProviding)?.exitCode ?? 1
        }
    }

    private func reportUsageError(_ message: String, _ help: String) -> Int32 {
        Output.error("\(name): \(message)\nRun '\(help)' for usage.")
        return 2
    }
}

/// An error that sets the program's exit code. Other errors exit with 1.
public protocol ExitCodeProviding: Error {
    var exitCode: Int32 { get }
}
