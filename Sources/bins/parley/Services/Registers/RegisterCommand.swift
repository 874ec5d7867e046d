import LiveCodecs
import ProgramKit
import Protocols

/// `parley register`: gets, sets, lists, watches and deletes registers.
enum RegisterCommand {
    static let usage = """
        usage: parley register get KEY
               parley register set KEY VALUE [--if-version N]
               parley register delete KEY [--if-version N]
               parley register list [--prefix PREFIX]
               parley register watch (KEY | --prefix PREFIX)

        get      print the value; --json adds its version
        set      store the string VALUE. After --, it may start with a dash. With -, it is read from
                 standard input, without the final newline
        delete   delete the register; the exit code is 1 if there was none
        list     list the registers, with their values
        \(KeyWatch.usage)

          --if-version N   only if the register has this version; 0: only if it does not exist

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        let given = try KeyArguments(action, at: "/registers", &arguments)
        let nodes = given.nodes
        let path = given.path
        switch (action, given.positional.count) {
        case ("get", 1): return try nodes.show("GET", path) { $0.string("value") ?? "" }
        case ("set", 2):
            let value = try given.value()
            return try nodes.show("PUT", path, JSONWriter.object { $0.field("value", value) }) {
                _ in ""
            }
        case ("delete", 1): return try nodes.show("DELETE", path) { _ in "" }
        case ("list", 0):
            return try nodes.list(
                path, of: "registers",
                columns: ["KEY": "key", "VERSION": "version", "VALUE": "value"])
        case ("watch", given.prefix == nil ? 1 : 0):
            return try KeyWatch(given, list: "registers").run()
        default:
            throw UsageError(
                "register expects get KEY, set KEY VALUE, delete KEY, list or watch KEY")
        }
    }
}
