import Glibc
import ProgramKit

// The entry point of the command-line client; `parley` lists the commands.

let code = parley.run(CommandLine.arguments.dropFirst())
// A thread may still be waiting for a hung node, and `exit` would tear down state that it uses.
fflush(nil)
_exit(code)
