/// An XML-RPC value, including the common extensions `<i8>` and `<nil/>`.
public enum RPCValue: Equatable, Sendable {
    /// `<int>`, or `<i8>` if the value does not fit in 32 bits.
    case int(Int64)
    case bool(Bool)
    case string(String)
    /// A floating-point number, kept as a string because Parley never calculates with it.
    case double(String)
    /// A date and time without a time zone, kept as a string.
    case dateTime(String)
    case base64([UInt8])
    case null
    case array([RPCValue])
    /// The members in document order. If a name is repeated, the first member wins.
    case structure([RPCMember])
}

/// A member of an XML-RPC struct.
public struct RPCMember: Equatable, Sendable {
    public var name: String
    public var value: RPCValue

    public init(_ name: String, _ value: RPCValue) {
        self.name = name
        self.value = value
    }
}

/// An XML-RPC method call.
public struct RPCCall: Equatable, Sendable {
    public var method: String
    public var parameters: [RPCValue]

    public init(_ method: String, _ parameters: [RPCValue] = []) {
        self.method = method
        self.parameters = parameters
    }
}

/// An XML-RPC fault: the error response to a call.
public struct RPCFault: Error, Equatable, Sendable {
    /// Codes from -32768 to -32000 are reserved ("Specification for Fault Code Interoperability",
    /// version 20010516).
    public var code: Int32
    /// A one-line, human-readable message.
    public var text: String

    public init(_ code: Int32, _ text: String) {
        self.code = code
        self.text = text
    }

    /// The request is not well-formed XML.
    public static func notWellFormed(_ text: String) -> RPCFault { RPCFault(-32700, text) }
    /// The character encoding is not supported.
    public static func unknownEncoding(_ text: String) -> RPCFault { RPCFault(-32701, text) }
    /// The request is XML, but not an XML-RPC call.
    public static func invalidCall(_ text: String) -> RPCFault { RPCFault(-32600, text) }
    public static func unknownMethod(_ name: String) -> RPCFault {
        RPCFault(-32601, "there is no method \(RPCFault.shortened(name))")
    }
    public static func invalidParameters(_ text: String) -> RPCFault { RPCFault(-32602, text) }
    /// The server could not carry out the call.
    public static func application(_ text: String) -> RPCFault { RPCFault(-32500, text) }
    /// Like HTTP 503: the same call may succeed later.
    public static func unavailable(_ text: String) -> RPCFault { RPCFault(503, text) }
    public var isUnavailable: Bool { code == 503 }
    /// The call exceeds a limit of the server.
    public static func limit(_ text: String) -> RPCFault { RPCFault(-32400, text) }

    /// Truncates a name that is too long for a one-line message.
    static func shortened(_ name: String) -> String {
        name.utf8.count <= 64 ? name : String(name.prefix(16)) + "..."
    }
}

/// The response to a call.
public enum RPCReply: Equatable, Sendable {
    case value(RPCValue)
    case fault(RPCFault)
}

/// An XML-RPC document.
public enum RPCDocument: Equatable, Sendable {
    /// A `methodCall`.
    case call(RPCCall)
    /// A `methodResponse`.
    case reply(RPCReply)
}

extension RPCValue {
    /// Encodes an unsigned integer. One that does not fit in `<i8>` becomes a string of digits.
    public static func number(_ value: UInt64) -> RPCValue {
        Int64(exactly: value).map { .int($0) } ?? .string(String(value))
    }

    /// The value of a string; nil for any other type.
    public var text: String? {
        if case .string(let text) = self { text } else { nil }
    }

    /// The value of a `<boolean>`; nil for any other type.
    public var truth: Bool? {
        if case .bool(let flag) = self { flag } else { nil }
    }

    /// A non-negative integer, given as an integer or a string of digits; nil for anything else.
    public var number: UInt64? {
        switch self {
        case .int(let value): UInt64(exactly: value)
        case .string(let text) where text.utf8.first != UInt8(ascii: "+"): UInt64(text)
        case .bool, .string, .double, .dateTime, .base64, .null, .array, .structure: nil
        }
    }

    /// The elements of an array; nil for any other type.
    public var elements: [RPCValue]? {
        if case .array(let elements) = self { elements } else { nil }
    }

    /// The members of a struct; nil for any other type.
    public var members: [RPCMember]? {
        if case .structure(let members) = self { members } else { nil }
    }

    /// True for `<nil/>`.
    public var isNull: Bool { self == .null }

    /// A member of a struct; nil if this is not a struct or has no such member.
    public subscript(name: String) -> RPCValue? { members?.first { $0.name == name }?.value }
}
