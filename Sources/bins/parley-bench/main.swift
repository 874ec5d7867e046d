import Benchmarks
import Glibc
import ProgramKit

// The entry point of the benchmarks; `bench` lists the commands.

exit(bench.run(CommandLine.arguments.dropFirst()))
