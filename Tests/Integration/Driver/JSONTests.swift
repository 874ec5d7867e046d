import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@Suite("JSON")
struct JSONTests {
    private func error(_ text: String, bytes: Int = 4096, depth: Int = 8) -> JSONError? {
        error(Array(text.utf8), bytes: bytes, depth: depth)
    }

    private func error(_ text: [UInt8], bytes: Int = 4096, depth: Int = 8) -> JSONError? {
        let reader = JSONReader(maximumBytes: bytes, maximumDepth: depth)
        do {
            try reader.parse(text)
            return nil
        } catch {
            #expect(reader.root == .missing)
            return error
        }
    }

    @Test("the elements of an array become lines, with their strings and numbers as written")
    func lines() {
        let page = #"""
            {"none": [ ], "text": "[1]", "items": [ {"a": [1.10, {"b": null}], "c": "], \" {"} ,
             {"d": "a long string that ends with \\" },{"e": 1e999} ]}
            """#
        let object = JSONObject(Array(page.utf8))
        let lines = object.lines("items")
        let expected = #"""
            {"a":[1.10,{"b":null}],"c":"], \" {"}
            {"d":"a long string that ends with \\"}
            {"e":1e999}
            """#
        #expect(String(decoding: lines.text, as: UTF8.self) == expected)
        #expect(lines.count == 3 && lines.last?.names == ["e"])
        #expect(lines.objects.map(\.names) == [["a", "c"], ["d"], ["e"]])
        for name in ["none", "text", "missing"] {
            #expect(object.lines(name).count == 0 && object.lines(name).objects.isEmpty)
        }
    }

    @Test("the scanner accepts only whole literals")
    func literals() {
        func isValid(_ text: String) -> Bool {
            var scanner = JSONScanner(Array(text.utf8))
            return (try? scanner.document()) != nil
        }
        let valid = ["0", "10", "-0.5", "1e3", "null", "[true,false]", "1234567890123456789012"]
        #expect(valid.filter { !isValid($0) } == [])
        #expect(
            ["", "01", "1x", "1.", "nul", "nulll", "[truefalse]", "fals"].filter(isValid) == [])
    }

    @Test("lookups find values by type and by one or two keys")
    func lookups() throws {
        let reader = JSONReader()
        let text = #"""
            {"type":"send_message","data":{"room_id":"r1","n":-7,"x":1.5,"big":18446744073709551615,
             "flag":true,"nil":null,"text":"a\n\"b\" \u00e9 \ud83d\ude00 \u0000","names":["a","","c"]}}
            """#
        try reader.parse(Array(text.utf8))
        #expect(reader.root == .object)
        #expect(reader.string("type") == "send_message")
        #expect(reader.string("data", "room_id") == "r1")
        #expect(reader.string("data", "text") == "a\n\"b\" é 😀 \0")
        #expect(reader.bytes("data", "room_id") == Array("r1".utf8))
        #expect(reader.int64("data", "n") == -7)
        #expect(reader.int64("data", "x") == nil)
        #expect(reader.int64("data", "big") == nil)
        #expect(reader.kind("data", "big") == .integer)
        #expect(reader.double("data", "x") == 1.5)
        #expect(reader.double("data", "n") == -7)
        #expect(reader.bool("data", "flag") == true)
        #expect(reader.kind("data", "nil") == .null)
        #expect(reader.kind("data", "absent") == .missing)
        #expect(reader.kind("absent", "absent") == .missing)
        #expect(reader.kind("type", "room_id") == .missing)
        #expect(reader.string("data") == nil)
        #expect(reader.kind("data", "names") == .array)
        #expect(reader.count("data", "names") == 3)
        #expect(reader.strings("data", "names") == ["a", "", "c"])
        #expect(reader.strings("data", "names", limit: 2) == nil)
        #expect(reader.strings("data", "text") == nil)
    }

    @Test("the first of duplicate keys wins, and keys are compared unescaped")
    func duplicateKeys() throws {
        let reader = JSONReader()
        try reader.parse(Array(#"{"a":1,"a":2,"\u0062":3}"#.utf8))
        #expect(reader.int64("a") == 1)
        #expect(reader.int64("b") == 3)
    }

    @Test("a failed parse discards the previous document")
    func reuse() throws {
        let reader = JSONReader()
        try reader.parse(Array(#"{"a":1}"#.utf8))
        #expect(throws: JSONError.malformed) { try reader.parse(Array("{".utf8)) }
        #expect(reader.int64("a") == nil)
        try reader.parse(Array("[1]".utf8))
        #expect(reader.root == .array)
        // A document larger than the retained buffers, then a short one.
        let long = "\"" + String(repeating: "x", count: 200_000) + "\""
        try reader.parse(Array(long.utf8))
        #expect(reader.root == .string)
        try reader.parse(Array(#"{"a":4}"#.utf8))
        #expect(reader.int64("a") == 4)
    }

    @Test(
        "input that is not exactly one JSON value is malformed (RFC 8259)",
        arguments: [
            "", " ", "{", "}", "{\"a\"}", "{\"a\":}", "[1,]", "{\"a\":1,}", "nul", "NaN", "01",
            "1 2",
            "'a'", "\"a", "\"\u{1}\"", "{a:1}", "[1}", "\u{FEFF}{}", "\"\\x\"", "\"\\u12\"", "+1",
            ".5",
        ])
    func malformed(_ text: String) {
        let error = error(text)
        #expect(error == .malformed || error == .badNumber)
    }

    @Test("invalid UTF-8 and lone surrogates are refused")
    func badText() {
        #expect(error([0x22, 0xFF, 0x22]) == .badUTF8)
        #expect(error([0x22, 0xC0, 0x80, 0x22]) == .badUTF8)
        #expect(error([0x22, 0xED, 0xA0, 0x80, 0x22]) == .badUTF8)
        for half in [#""\ud800""#, #""\udc00""#, #""\ud800\u0041""#, #""\udc00\ud800""#] {
            let found = error(half)
            #expect(found == .badUTF8 || found == .malformed, "\(half)")
        }
        #expect(error(#"{"a":{"b\udfff":1}}"#) != nil)
    }

    @Test("depth and length are bounded")
    func limits() {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        #expect(error(nested(7)) == nil)
        #expect(error(nested(9)) == .tooDeep)
        #expect(error(nested(100_000), bytes: 1 << 20) == .tooDeep)
        #expect(error("\"" + String(repeating: "a", count: 4094) + "\"") == nil)
        #expect(error("\"" + String(repeating: "a", count: 4095) + "\"") == .tooLarge)
        #expect(error("123456789", bytes: 8) == .tooLarge)
    }

    @Test("numbers may have any size, and a value keeps its original text")
    func source() throws {
        let reader = JSONReader()
        let text = #"""
            {"n": [1.10, 1e400 ,-123456789012345678901234567890], "a\u0062": {"c": "\u00e9 \" ]"},
             "l": [{"d": [1]}, {"d": -9e999 }]}
            """#
        try reader.parse(Array(text.utf8))
        func string(_ bytes: [UInt8]?) -> String? {
            bytes.map { String(decoding: $0, as: UTF8.self) }
        }
        #expect(string(reader.text("n")) == "[1.10,1e400,-123456789012345678901234567890]")
        #expect(string(reader.text("ab", "c")) == #""\u00e9 \" ]""#)
        #expect(string(reader.text("ab", "d")) == nil)
        #expect(reader.map("l") { string(reader.text("d")) } == ["[1]", "-9e999"])
        #expect(error("[1e400, 01]") == .badNumber || error("[1e400, 01]") == .malformed)
    }

    @Test("one pass finds the first of each member, and notices unknown and repeated ones")
    func findsMembers() throws {
        let (reader, names) = (JSONReader(), JSONReader.Names(["ab", "a"]))
        var members = JSONReader.Members()
        let cases: [(String, [Int64?], Bool)] = [
            (#"{"a": 1, "\u0061b": 2}"#, [2, 1], false), (#"{"a": 1, "a": 2}"#, [nil, 1], true),
            (#"{"": 1, "abc": 2, "ab": 3}"#, [3, nil], true), ("[1]", [nil, nil], false),
        ]
        for (data, expected, hasOthers) in cases {
            try reader.parse(Array(#"{"data": \#(data)}"#.utf8))
            reader.find(names, in: "data", into: &members)
            #expect([members[0].int64, members[1].int64] == expected)
            #expect(members.hasOthers == hasOthers)
        }
    }

    @Test("the members of an object keep the spelling of their numbers and strings")
    func compactMembers() {
        let object = JSONObject(
            Array(
                #"""
                 {"id": "7", "message": {"a b": [1.10, -0.0, 1E400, 12345678901234567890123],
                    "c": "x \" } , \\"}, "list": [ {"message" : 2.50 } , "q", [] ] , "last":1e0}
                """#.utf8))
        #expect(
            object.compactJSON("message")
                == #"{"a b":[1.10,-0.0,1E400,12345678901234567890123],"c":"x \" } , \\"}"#)
        #expect(object.compactJSON("id") == #""7""# && object.compactJSON("last") == "1e0")
        #expect(object.compactJSON("none") == nil && object.object("list")?.has("message") == false)
        #expect(object.compactJSON("list") == #"[{"message":2.50},"q",[]]"#)
        #expect(object.objects("list").map { $0.compactJSON("message") } == ["2.50", nil, nil])
        #expect(!JSONObject(Array(" 1.0 ".utf8)).has("id") && !JSONObject([]).has("id"))
    }

    @Test("no truncation or single-byte mutation of a document makes the reader trap")
    func fuzz() {
        let reader = JSONReader(maximumBytes: 4096, maximumDepth: 8)
        let text = Array(
            #"{"type":"a\u00e9","data":{"n":[1,2.5e3,true,null],"s":"\ud83d\ude00"}}"#.utf8)
        var accepted = 0
        for position in text.indices {
            for byte in UInt8.min...UInt8.max {
                var changed = text
                changed[position] = byte
                if (try? reader.parse(changed)) != nil { accepted += 1 }
                if let string = reader.bytes("data", "s") {
                    #expect(String(validating: string, as: UTF8.self) != nil)
                }
                _ = reader.strings("data", "n")
            }
            #expect(throws: JSONError.self) { try reader.parse(Array(text[..<position])) }
        }
        #expect(accepted > text.count)
    }

    @Test("the writer escapes quotes, backslashes and control characters, and passes UTF-8 through")
    func writer() throws {
        var json = JSONWriter()
        json.beginObject()
        json.field("text", "a\"b\\c\u{1}\u{1f}\n\r\t\u{8}\u{c}\u{7f} é😀")
        json.key("list")
        json.beginArray()
        json.value(Int64.min)
        json.value(UInt64.max)
        json.value(true)
        json.null()
        json.beginObject()
        json.endObject()
        json.beginArray()
        json.endArray()
        json.raw(Array("[0]".utf8))
        json.endArray()
        json.key("k\u{2}")
        json.value(0)
        json.key("")
        json.value("")
        json.endObject()
        let expected =
            #"{"text":"a\"b\\c\u0001\u001f\n\r\t\b\f"# + "\u{7f} é😀"
            + #"","list":[-9223372036854775808,18446744073709551615,true,null,{},[],[0]],"#
            + #""k\u0002":0,"":""}"#
        #expect(String(decoding: json.bytes, as: UTF8.self) == expected)
        let reader = JSONReader()
        try reader.parse(json.bytes)
        #expect(reader.string("text") == "a\"b\\c\u{1}\u{1f}\n\r\t\u{8}\u{c}\u{7f} é😀")
    }
}
