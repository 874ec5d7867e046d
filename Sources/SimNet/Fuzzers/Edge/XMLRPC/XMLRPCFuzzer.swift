/// Compares `RPCBuilder` with the grammar of `XMLElement` on documents that are often slightly
/// wrong, and reads back what `RPCWriter` writes.
struct XMLRPCFuzzer {
    private var prng: Prng
    /// The chance that an element is damaged is one in this many.
    private let rarity: UInt64

    static func run(_ seeded: Prng) throws(Violation) {
        var prng = seeded
        var fuzzer = XMLRPCFuzzer(prng: prng.split(), rarity: prng.oneOf([8, 20, 1_000]))
        for _ in 0..<2 { try fuzzer.checkBuilder() }
        try fuzzer.checkWriter()
    }

    // MARK: Reading

    /// An element that may have a child too many or too few, stray text, or another name.
    private mutating func element(_ name: String, _ children: [XMLElement]) -> XMLElement {
        var element = XMLElement(prng.oneIn(12) ? "ex:" + name : name, children)
        if !children.isEmpty, prng.oneIn(4) {
            element.text = "\r\n\t"
            element.tail = " "
        }
        guard prng.oneIn(rarity) else { return element }
        let index = prng.int(in: 0..<max(1, children.count))
        switch prng.int(in: 0..<8) {
        case 0: element.text = "x"
        case 1: element.tail = "x"
        case 2: element.name = prng.oneOf(["other", "params", "data", "value", "member"])
        case 3:
            let names = ["name", "methodName", "params", "fault", "value", "string", "struct"]
            element.children.insert(
                XMLElement(prng.oneOf(names)), at: prng.oneOf([0, children.count]))
        case 4: element.children.reverse()
        case 5: if !children.isEmpty { element.children.remove(at: index) }
        default: if !children.isEmpty { element.children.insert(children[index], at: index) }
        }
        return element
    }

    private mutating func member(_ name: String, _ value: XMLElement) -> XMLElement {
        element("member", [XMLElement("name", text: name), value])
    }

    private mutating func value(depth: Int) -> XMLElement {
        let count = prng.int(in: 0..<3)
        let inner: XMLElement
        switch prng.int(in: depth < 3 ? 0..<8 : 2..<8) {
        case 0:
            inner = element(
                "array", [element("data", (0..<count).map { _ in value(depth: depth + 1) })])
        case 1:
            let members = (0..<count).map { _ in
                member(prng.oneOf(["", " a"]), value(depth: depth + 1))
            }
            inner = element("struct", members)
        case 2: return XMLElement("value", text: prng.oneOf(["", " é "]))
        case 3: inner = XMLElement("string", text: prng.oneOf(["", " é "]))
        case 4:
            inner = XMLElement(
                prng.oneOf(["int", "i1", "i2", "i4", "ex:i8"]),
                text: prng.oneOf(["0", " -7\n", "9223372036854775807", "12", "1x"]))
        default:
            let scalar = prng.oneOf(XMLElement.scalars)
            inner = XMLElement(scalar.name, text: scalar.text)
        }
        return element("value", [inner])
    }

    private mutating func root() -> XMLElement {
        let count = prng.oneOf([0, 1, 1, 1, 2])
        let parameters = element(
            "params", (0..<count).map { _ in element("param", [value(depth: 1)]) })
        switch prng.int(in: 0..<5) {
        case 0, 1:
            let name = XMLElement("methodName", text: prng.oneOf(["a", "a", "\n a.b ", " "]))
            return element("methodCall", prng.oneIn(6) ? [name] : [name, parameters])
        case 2:
            let code = XMLElement("int", text: prng.oneOf(["503", "-2147483648", "2147483648"]))
            let members = [
                member("faultCode", element("value", [code])),
                member("faultString", XMLElement("value", text: "no")),
            ]
            let fault = element("fault", [element("value", [element("struct", members)])])
            return element("methodResponse", [fault])
        default: return element("methodResponse", [parameters])
        }
    }

    private static func feed(
        _ element: XMLElement, to builder: inout RPCBuilder
    ) throws(RPCParseError) {
        try builder.start(element.name)
        element.text.withSpan { builder.characters($0) }
        for child in element.children { try feed(child, to: &builder) }
        element.tail.withSpan { builder.characters($0) }
        try builder.end()
    }

    private mutating func checkBuilder() throws(Violation) {
        let root = root()
        var limits = RPCLimits.call
        let count = root.count(of: ["value", "member"])
        if prng.oneIn(4) { limits.maximumDepth = prng.near(root.depth) }
        if prng.oneIn(4) { limits.maximumValues = prng.near(count) }
        let fits = root.depth <= limits.maximumDepth && count <= limits.maximumValues
        var builder = RPCBuilder(limits: limits)
        try expect(try? builder.finish(), nil, "an empty document")
        var document: RPCDocument?
        do throws(RPCParseError) {
            try Self.feed(root, to: &builder)
            document = try builder.finish()
        } catch {
            try expect(error.fault.code, -32600, "the fault for \(error)")
        }
        try expect(document, fits ? root.document : nil, "reading \(root) within \(limits)")
        guard document != nil else { return }
        let continues: Void? = prng.oneIn(2) ? try? builder.start("methodCall") : try? builder.end()
        try require(continues == nil, "a document continues after its root")
    }

    // MARK: Writing

    /// Strings, and what a reader gets. XML cannot represent some characters.
    private static let strings = [
        ("a", "a"), ("]]><&", "]]><&"), (" \t\n", " \t\n"), ("\r", "\r"), ("\u{0}", "\u{FFFD}"),
        ("\u{1F}", "\u{FFFD}"), ("\u{FFFE}", "\u{FFFD}"), ("\u{FFFF}", "\u{FFFD}"),
        ("\u{FFFC}", "\u{FFFC}"), ("\u{FFBE}\u{FF7F}", "\u{FFBE}\u{FF7F}"),
    ]

    private mutating func string() -> (written: String, read: String) {
        let parts = (0..<prng.int(in: 0..<3)).map { _ in prng.oneOf(Self.strings) }
        return (parts.map(\.0).joined(), parts.map(\.1).joined())
    }

    private mutating func writtenValue(depth: Int) -> (written: RPCValue, read: RPCValue) {
        let text = string()
        let count = depth < 3 ? prng.int(in: 0..<3) : 0
        switch prng.int(in: 0..<6) {
        case 0:
            let items = (0..<count).map { _ in writtenValue(depth: depth + 1) }
            return (.array(items.map(\.written)), .array(items.map(\.read)))
        case 1:
            let items = (0..<count).map { _ in writtenValue(depth: depth + 1) }
            return (
                .structure(items.map { RPCMember(text.written, $0.written) }),
                .structure(items.map { RPCMember(text.read, $0.read) })
            )
        case 2, 3: return (.string(text.written), .string(text.read))
        default:
            let value: RPCValue = prng.oneOf([
                .int(-2_147_483_648), .int(2_147_483_648), .bool(true), .bool(false), .null,
                .double("0"), .base64([97, 98]), .dateTime(String(repeating: "9", count: 64)),
            ])
            return (value, value)
        }
    }

    private mutating func checkWriter() throws(Violation) {
        let values = (0..<prng.int(in: 1..<3)).map { _ in writtenValue(depth: 1) }
        let text = string()
        let (bytes, expected): ([UInt8], RPCDocument) =
            switch prng.int(in: 0..<4) {
            case 0:
                (
                    RPCWriter.encode(.fault(RPCFault(-7, text.written))),
                    .reply(.fault(RPCFault(-7, text.read)))
                )
            case 1: (RPCWriter.encode(.value(values[0].written)), .reply(.value(values[0].read)))
            default:
                (
                    RPCWriter.encode(RPCCall("a<b", values.map(\.written))),
                    .call(RPCCall("a<b", values.map(\.read)))
                )
            }
        let root = XMLElement(document: bytes)
        try expect(root?.document, expected, quoted(bytes))
        // Not every reader knows `<i8>`, and `<int>` has 32 bits.
        let long = bytes.split(separator: 0x3C).count {
            $0.reversed().starts(with: "8463847412>".utf8)
        }
        try expect(root?.count(of: ["i8"]), long, "the long integers in \(quoted(bytes))")
    }
}
