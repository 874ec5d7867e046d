/// Encodes XML-RPC documents.
///
/// Characters that XML 1.0 cannot represent (most control characters, U+FFFE and U+FFFF) become
/// U+FFFD. If they were rejected, one user's message would block all later messages to a peer.
public struct RPCWriter: Sendable {
    /// The document so far, in UTF-8.
    public private(set) var bytes: [UInt8] = []

    public init() {}

    public static func encode(_ call: RPCCall) -> [UInt8] {
        var writer = RPCWriter()
        writer.literal(declaration)
        writer.literal("<methodCall><methodName>")
        writer.escaped(call.method)
        writer.literal("</methodName><params>")
        for parameter in call.parameters {
            writer.literal("<param>")
            writer.write(parameter)
            writer.literal("</param>")
        }
        writer.literal("</params></methodCall>\n")
        return writer.bytes
    }

    public static func encode(_ reply: RPCReply) -> [UInt8] {
        var writer = RPCWriter()
        switch reply {
        case .value(let value):
            writer.write(value)
            return encode(result: writer.bytes)
        case .fault(let fault):
            writer.literal(declaration)
            writer.literal("<methodResponse><fault>")
            writer.write(RPCWriter.structure(of: fault))
            writer.literal("</fault></methodResponse>\n")
            return writer.bytes
        }
    }

    /// Encodes a response whose result is already encoded as `<value>...</value>`.
    package static func encode(result: [UInt8]) -> [UInt8] {
        var writer = RPCWriter()
        writer.bytes.reserveCapacity(result.count + 128)
        writer.literal(declaration)
        writer.literal("<methodResponse><params><param>")
        writer.bytes.append(contentsOf: result)
        writer.literal("</param></params></methodResponse>\n")
        return writer.bytes
    }

    /// The struct that represents a fault.
    package static func structure(of fault: RPCFault) -> RPCValue {
        .structure([
            RPCMember("faultCode", .int(Int64(fault.code))),
            RPCMember("faultString", .string(fault.text)),
        ])
    }

    private static let declaration: StaticString = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

    /// Appends `<value>...</value>`.
    ///
    /// The recursion is bounded: values built by Parley are only a few levels deep, and parsed
    /// values at most `RPCLimits.maximumDepth`.
    public mutating func write(_ value: RPCValue) {
        literal("<value>")
        switch value {
        case .int(let number):
            let isShort = Int32(exactly: number) != nil
            literal(isShort ? "<int>" : "<i8>")
            bytes.append(contentsOf: String(number).utf8)
            literal(isShort ? "</int>" : "</i8>")
        case .bool(let flag):
            literal(flag ? "<boolean>1</boolean>" : "<boolean>0</boolean>")
        case .string(let text): element("string", text)
        case .double(let text): element("double", text)
        case .dateTime(let text): element("dateTime.iso8601", text)
        case .base64(let content): element("base64", Base64.encode(content))
        case .null: literal("<nil/>")
        case .array(let elements):
            literal("<array><data>")
            for element in elements { write(element) }
            literal("</data></array>")
        case .structure(let members):
            literal("<struct>")
            for member in members {
                literal("<member><name>")
                escaped(member.name)
                literal("</name>")
                write(member.value)
                literal("</member>")
            }
            literal("</struct>")
        }
        literal("</value>")
    }

    mutating func literal(_ text: StaticString) {
        bytes.append(literal: text)
    }

    private mutating func element(_ name: StaticString, _ text: String) {
        literal("<")
        literal(name)
        literal(">")
        escaped(text)
        literal("</")
        literal(name)
        literal(">")
    }

    /// Appends character data with markup characters escaped (XML 1.0, 2.4).
    private mutating func escaped(_ text: String) {
        text.withSpan { utf8 in
            var position = 0
            while position < utf8.count {
                let byte = utf8[position]
                switch byte {
                case UInt8(ascii: "&"): literal("&amp;")
                case UInt8(ascii: "<"): literal("&lt;")
                // Only needed after "]]", and safe everywhere.
                case UInt8(ascii: ">"): literal("&gt;")
                // A bare CR would be read as LF (XML 1.0, 2.11).
                case 0x0D: literal("&#13;")
                case 0x09, 0x0A: bytes.append(byte)
                case 0..<0x20: literal("\u{FFFD}")
                case 0xEF where RPCWriter.isNoncharacter(utf8, at: position):
                    literal("\u{FFFD}")
                    position += 2
                default: bytes.append(byte)
                }
                position += 1
            }
        }
    }

    /// True for U+FFFE and U+FFFF, which are EF BF BE and EF BF BF.
    private static func isNoncharacter(
        _ utf8: Span<UInt8>, at position: Int
    ) -> Bool {
        position + 2 < utf8.count && utf8[position + 1] == 0xBF && utf8[position + 2] >= 0xBE
    }
}
