import Benchmarks
import Glibc
import ProgramKit

exit(bench.run(CommandLine.arguments.dropFirst()))
