import Console
import EdgeCodecs
import Protocols

/// `parley cache`: gets, sets and deletes cached values.
enum CacheCommand {
    static let usage = """
        usage: parley cache get KEY
               parley cache set KEY VALUE [--ttl TIME] [--if-version N]
               parley cache delete KEY [--if-version N]

        get      prints the value
        set      writes it; VALUE is JSON, or else a text; behind -- it may begin with a dash. A number
                 that would come back in another form, such as 1.10, is a text. With - the value is the
                 standard input without its last line end
        delete   removes it

          --ttl TIME       the value ends after that time (it stays)
          --if-version N   only if the value has this version; 0: only if there is none

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        let action = words.next() ?? ""
        var plain: [String] = []
        var query = ""
        var version: Int?
        var isLiteral = false
        var nodes = try NodeClient(&words) { word, words throws(UsageError) in
            switch word {
            case "--":
                isLiteral = true
                plain += words.takeRest()
            case "--ttl" where action == "set":
                let life = try words.time(of: word, upTo: .seconds(366 * 86_400))
                query = "?ttl=\(life.inSeconds)"
            case "--if-version" where action != "get":
                version = try words.number(of: word, in: 0...Int.max)
            case _ where word.hasPrefix("--"): return false
            default: plain.append(word)
            }
            return true
        }
        let path = plain.first.map { "/cache/\(pathSegment($0))" } ?? ""
        nodes.version = version
        switch (action, plain.count) {
        case ("get", 1):
            let response = try nodes.ask("GET", path)
            return try nodes.show(response) {
                $0.string("data") ?? JSONObject(response.body).compactJSON("data") ?? ""
            }
        case ("set", 2):
            var text = plain[1]
            if text == "-", !isLiteral {
                text = try Files.text(of: "-")
                if text.last == "\n" { text.removeLast() }
            }
            let value = Array(text.utf8)
            try checkAlmostJSON(value)
            let body = JSONWriter.object {
                $0.key("data")
                if isJSON(value) { $0.raw(value) } else { $0.value(text) }
            }
            return try nodes.show("POST", path + query, body) { _ in "" }
        case ("delete", 1): return try nodes.show("DELETE", path) { _ in "" }
        case ("set", 3...):
            throw UsageError("'\(plain[2])' is one word too many: put quotes around the value")
        default: throw UsageError("cache takes get KEY, set KEY VALUE or delete KEY")
        }
    }

    /// A value that was meant as JSON must not silently become a string.
    private static func checkAlmostJSON(_ value: [UInt8]) throws(UsageError) {
        guard let fault = JSONSyntax.fault(in: value) else { return }
        if fault == .unpairedSurrogate {
            throw UsageError(
                "the value has half of a surrogate pair (\\ud800 to \\udfff); it may have been cut in the "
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
