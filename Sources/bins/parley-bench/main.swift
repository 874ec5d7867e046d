import Console
import Benchmarks
import Glibc

exit(bench.run(CommandLine.arguments.dropFirst()))
