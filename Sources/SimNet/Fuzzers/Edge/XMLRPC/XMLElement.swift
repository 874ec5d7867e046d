/// An XML element, with a reference implementation of the XML-RPC grammar on top of it.
struct XMLElement: Equatable {
    var name: String
    /// The character data before the children, and after them.
    var text = ""
    var children: [XMLElement] = []
    var tail = ""

    init(_ name: String, text: String = "", _ children: [XMLElement] = []) {
        self.name = name
        self.text = text
        self.children = children
    }

    /// Parses a document without attributes; nil if it is not well formed (XML 1.0).
    init?(document: [UInt8]) {
        let declaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>".utf8
        guard document.starts(with: declaration) else { return nil }
        var stack = [XMLElement("")]
        for part in document.dropFirst(declaration.count + 1).split(separator: UInt8(ascii: "<")) {
            guard let end = part.firstIndex(of: UInt8(ascii: ">")),
                let text = Self.unescaped(part[(end + 1)...])
            else { return nil }
            let tag = String(decoding: part[..<end], as: UTF8.self)
            if tag.hasSuffix("/") {
                stack[stack.count - 1].children.append(XMLElement(String(tag.dropLast())))
            } else if tag.hasPrefix("/") {
                guard stack.count > 1, let element = stack.popLast(), tag == "/" + element.name
                else { return nil }
                stack[stack.count - 1].children.append(element)
            } else {
                stack.append(XMLElement(tag))
            }
            stack[stack.count - 1].text += text
        }
        guard stack.count == 1, stack[0].children.count == 1 else { return nil }
        self = stack[0].children[0]
    }

    private static func unescaped(_ bytes: ArraySlice<UInt8>) -> String? {
        var text = [UInt8]()
        var rest = bytes
        while let byte = rest.popFirst() {
            guard byte >= 0x20 || byte == 0x09 || byte == 0x0A, byte != 0x3E else { return nil }
            let entities: [(String, UInt8)] =
                byte == 0x26 ? [("amp;", 0x26), ("lt;", 0x3C), ("gt;", 0x3E), ("#13;", 0x0D)] : []
            let entity = entities.first { rest.starts(with: $0.0.utf8) }
            guard entity != nil || byte != 0x26 else { return nil }
            text.append(entity?.1 ?? byte)
            rest = rest.dropFirst(entity?.0.utf8.count ?? 0)
        }
        return String(validating: text, as: UTF8.self)
    }

    /// How many elements have one of these names.
    func count(of names: [String]) -> Int {
        children.reduce(names.contains(localName) ? 1 : 0) { $0 + $1.count(of: names) }
    }

    /// How deeply values are nested.
    var depth: Int { (children.map(\.depth).max() ?? 0) + (localName == "value" ? 1 : 0) }

    // MARK: The grammar

    /// The contents of scalars that are not strings or integers, and their values; nil if invalid.
    static let scalars: [(name: String, text: String, value: RPCValue?)] = [
        ("boolean", "1", .bool(true)), ("boolean", "0", .bool(false)), ("boolean", "2", nil),
        ("boolean", " true\n", .bool(true)), ("boolean", "false", .bool(false)),
        ("double", "\t-1.5e+9E0\r", .double("-1.5e+9E0")), ("double", "-inf", .double("-inf")),
        ("double", "0", .double("0")), ("double", "", nil), ("double", "-.", nil),
        ("double", "1x", nil), ("double", digits(400), .double(digits(400))),
        ("double", digits(401), nil), ("dateTime.iso8601", digits(64), .dateTime(digits(64))),
        ("dateTime.iso8601", digits(65), nil), ("dateTime.iso8601", " ", nil),
        ("base64", "YQ==", .base64([97])), ("base64", " YW\nJj ", .base64([97, 98, 99])),
        ("base64", "YWI=", .base64([97, 98])), ("base64", "", .base64([])), ("base64", "YQ", nil),
        ("base64", "Y=Q=", nil), ("base64", "Y===", nil), ("base64", "YQ?=", nil),
        ("nil", "", .null), ("nil", " ", .null), ("nil", "x", nil),
    ]

    private static func digits(_ count: Int) -> String { String(repeating: "9", count: count) }

    var localName: String { name.hasPrefix("ex:") ? String(name.dropFirst(3)) : name }

    /// The text of an element that has no children.
    private var content: String? { children.isEmpty ? text + tail : nil }

    private static func trimmed(_ text: String) -> String {
        let words = text.utf8.split { [0x20, 0x09, 0x0A, 0x0D].contains($0) }
        return String(decoding: Array(words.joined(separator: [0x20])), as: UTF8.self)
    }

    /// The children, if they have exactly these names and there is no text between them.
    private func parts(_ names: [String]) -> [XMLElement]? {
        children.map(\.localName) == names && Self.trimmed(text + tail).isEmpty ? children : nil
    }

    private func list<Item>(of name: String, _ read: (XMLElement) -> Item?) -> [Item]? {
        let items = parts(children.map { _ in name })?.compactMap(read)
        return items?.count == children.count ? items : nil
    }

    private var parameters: [RPCValue]? { list(of: "param") { $0.parts(["value"])?[0].value } }

    private var value: RPCValue? {
        if let content { return .string(content) }
        guard let inner = parts([children[0].localName])?[0] else { return nil }
        switch inner.localName {
        case "string": return inner.content.map { .string($0) }
        case "int", "i1", "i2", "i4", "i8":
            return inner.content.flatMap { Int64(Self.trimmed($0)) }.map { .int($0) }
        case "array": return inner.parts(["data"])?[0].list(of: "value", \.value).map { .array($0) }
        case "struct": return inner.list(of: "member", \.member).map { .structure($0) }
        default:
            return Self.scalars.first { $0.name == inner.localName && $0.text == inner.content }?
                .value
        }
    }

    private var member: RPCMember? {
        guard let parts = parts(["name", "value"]), let name = parts[0].content else { return nil }
        return parts[1].value.map { RPCMember(name, $0) }
    }

    /// The document of which this is the root; nil if it is not valid XML-RPC.
    var document: RPCDocument? {
        if localName == "methodCall" {
            guard let parts = parts(["methodName"]) ?? parts(["methodName", "params"]),
                let method = parts[0].content.map(Self.trimmed), !method.isEmpty,
                let values = parts.count == 1 ? [] : parts[1].parameters
            else { return nil }
            return .call(RPCCall(method, values))
        }
        guard localName == "methodResponse" else { return nil }
        if let values = parts(["params"])?[0].parameters {
            return values.count > 1 ? nil : .reply(.value(values.first ?? .null))
        }
        guard case .structure(let members)? = parts(["fault"])?[0].parts(["value"])?[0].value,
            case .int(let number)? = members.first(where: { $0.name == "faultCode" })?.value,
            case .string(let text)? = members.first(where: { $0.name == "faultString" })?.value
        else { return nil }
        return Int32(exactly: number).map { .reply(.fault(RPCFault($0, text))) }
    }
}
