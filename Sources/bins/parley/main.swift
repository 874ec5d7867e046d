import Glibc
import ProgramKit

let code = parley.run(CommandLine.arguments.dropFirst())
// A thread may still be waiting for a hung node, and `exit` would tear down state that it uses.
fflush(nil)
_exit(code)
