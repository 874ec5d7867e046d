import LiveCodecs
import ProgramKit
import Protocols

/// `parley cache`: gets, sets, increments and deletes cached values.
enum CacheCommand {
    static let usage = """
        usage: parley cache get KEY
               parley cache set KEY VALUE [--ttl TIME] [--if-version N]
               parley cache delete KEY [--if-version N]
               parley cache increment KEY [--by N] [--ttl TIME]

        get      print the value
        set      store VALUE as JSON if it is valid JSON, otherwise as a string. A number that would
                 be reformatted, such as 1.10, is stored as a string. After --, VALUE may start
                 with a dash. With -, it is read from standard input, without the final newline
        delete   delete the value
        increment
                 add N (default 1) to an integer, and print the sum. A missing value counts as 0,
                 and --ttl applies unless the value has one

          --ttl TIME       expire the value after this time (default: never)
          --if-version N   only if the value has this version; 0: only if it does not exist

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var positional: [String] = []
        var query = ""
        var version: Int?
        var amount = 1
        var isLiteral = false
        var nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--":
                isLiteral = true
                positional += arguments.takeRemaining()
            case "--ttl" where action == "set" || action == "increment":
                let lifetime = try arguments.duration(of: argument, upTo: .seconds(366 * 86_400))
                query = "?ttl=\(lifetime.inSeconds)"
            case "--by" where action == "increment":
                amount = try arguments.number(of: argument, in: Int.min...Int.max)
            case "--if-version" where action != "get" && action != "increment":
                version = try arguments.number(of: argument, in: 0...Int.max)
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        try RequestFields.checkName(positional.first)
        let path = positional.first.map { "/cache/\(pathSegment($0))" } ?? ""
        nodes.version = version
        switch (action, positional.count) {
        case ("get", 1):
            let response = try nodes.request("GET", path)
            return try nodes.show(response) {
                $0.string("data") ?? JSONObject(response.body).compactJSON("data") ?? ""
            }
        case ("set", 2):
            var text = positional[1]
            if text == "-", !isLiteral {
                text = try Files.text(of: "-")
                if text.last == "\n" { text.removeLast() }
            }
            let value = Array(text.utf8)
            try checkForMalformedJSON(value)
            let body = JSONWriter.object {
                $0.key("data")
                if isJSON(value) { $0.raw(value) } else { $0.value(text) }
            }
            return try nodes.show("POST", path + query, body) { _ in "" }
        case ("delete", 1): return try nodes.show("DELETE", path) { _ in "" }
        case ("increment", 1):
            let target = "\(path)/increment\(query.isEmpty ? "?" : query + "&")by=\(amount)"
            return try nodes.show("POST", target) { "\($0.int64("data") ?? 0)" }
        case ("set", 3...):
            throw UsageError(
                "'\(positional[2])' is an unexpected argument: put quotes around the value")
        default:
            throw UsageError("cache expects get KEY, set KEY VALUE, increment KEY or delete KEY")
        }
    }

    /// A value that was meant as JSON must not silently become a string.
    private static func checkForMalformedJSON(_ value: [UInt8]) throws(UsageError) {
        guard let syntaxError = JSONSyntax.fault(in: value) else { return }
        if syntaxError == .unpairedSurrogate {
            throw UsageError(
                "the value has an unpaired surrogate (\\ud800 to \\udfff); it may have been truncated in the "
                    + "middle of a character")
        }
        let ends = [value.first { $0 > 0x20 }, value.last { $0 > 0x20 }].compactMap { $0 }
        if ["{}", "[]"].contains(where: { $0.utf8.elementsEqual(ends) }), !isJSON(value) {
            Output.error("parley: the value is not valid JSON, so it is stored as a string")
        }
    }

    /// Also false for a number that most programs would reformat, such as version 1.10 or commit
    /// 1234e56.
    private static func isJSON(_ value: [UInt8]) -> Bool {
        let reader = JSONReader()
        guard (try? reader.parse(value)) != nil else { return false }
        guard reader.root == .integer || reader.root == .fraction else { return true }
        let text = String(decoding: value, as: UTF8.self)
        return Int64(text).map { "\($0)" } == text || Double(text).map { "\($0)" } == text
    }
}
