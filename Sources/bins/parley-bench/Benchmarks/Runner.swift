import LiveLoop
import ProgramKit

/// Why a command could not produce a result.
struct BenchFailure: Error {
    let message: String

    init(_ message: String) { self.message = message }
}

extension Program.Command {
    /// A command that parses its options and calls `run`, which returns whether the benchmark
    /// passed. The exit code is 1 if it did not, or if `run` throws a `BenchFailure`.
    static func benchmark<Options: BenchOptions>(
        _ name: String, _ run: @escaping @Sendable (Options) throws -> Bool
    ) -> Self {
        Self(name, Options.usage) { arguments in
            do {
                return try run(Options(parsing: &arguments)) ? 0 : 1
            } catch let failure as BenchFailure {
                Output.error("parley-bench \(name): \(failure.message)")
                return 1
            }
        }
    }

    /// A command that runs a load and then shuts its event loop down.
    static func load<Generator: LoadGenerator>(_ name: String, _: Generator.Type) -> Self {
        benchmark(name) { (options: Generator.Options) in
            let generator = Generator(options)
            defer {
                generator.close()
                // The close callbacks reach the generator through unowned references.
                withExtendedLifetime(generator) { generator.loop.shutDown() }
            }
            return try generator.run()
        }
    }
}

/// Clients that put a load on servers, all on one event loop.
protocol LoadGenerator: AnyObject, SendableMetatype {
    associatedtype Options: BenchOptions

    var loop: Loop { get }

    init(_ options: Options)

    /// Runs the load and prints the result. Returns whether it passed.
    func run() throws(BenchFailure) -> Bool

    /// Called before the loop closes all connections that are still open.
    func close()
}

extension LoadGenerator {
    func close() {}
}
