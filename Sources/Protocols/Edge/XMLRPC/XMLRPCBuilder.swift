/// The limits for one XML-RPC document.
public struct RPCLimits: Equatable, Sendable {
    public var maximumBytes = 1 << 20
    /// The maximum nesting depth of values. A parameter is at depth 1.
    public var maximumDepth = 32
    /// The maximum number of values and struct members in the document.
    public var maximumValues = 100_000

    public static let call = RPCLimits()
    /// Responses need higher limits: a join returns 100 messages of up to 5,000 characters, and a
    /// room list has 15 values per room.
    public static let reply = RPCLimits(maximumBytes: 16 << 20, maximumValues: 400_000)
}

/// The reason that input is not a valid XML-RPC document.
public enum RPCParseError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The XML is not well formed. Carries the XML parser's message.
    case notWellFormed(String)
    /// The XML parser does not support the character encoding.
    case unknownEncoding
    /// A document type declaration, which XML-RPC does not need and which could declare entities.
    case documentType
    case tooLarge
    case tooDeep
    case tooManyValues
    /// An element is missing or not allowed at its position.
    case misplaced(String)
    /// The content of this element is invalid.
    case badContent(String)

    public var description: String {
        switch self {
        case .notWellFormed(let reason): "not well-formed XML: \(reason)"
        case .unknownEncoding: "the encoding is not supported"
        case .documentType: "a document type declaration is not allowed"
        case .tooLarge: "the document is too large"
        case .tooDeep: "values are nested too deeply"
        case .tooManyValues: "there are too many values"
        case .misplaced(let what): "not XML-RPC: \(what)"
        case .badContent(let element): "the content of \(element) is not valid"
        }
    }

    /// The fault to return for a call with this error.
    public var fault: RPCFault {
        switch self {
        case .notWellFormed, .documentType: .notWellFormed(description)
        case .unknownEncoding: .unknownEncoding(description)
        case .tooLarge, .tooDeep, .tooManyValues, .misplaced, .badContent:
            .invalidCall(description)
        }
    }
}

/// Builds an XML-RPC document from the events of a streaming XML parser.
///
/// ## Overview
/// The parser reports start tags, end tags and character data. The builder checks that each element
/// is allowed at its position and computes its value. Errors are final: the builder must then be
/// discarded.
///
/// ## Function
/// Attributes and whitespace between elements are ignored. A `<value>` without a child element is a
/// string. The `ex:` prefix of Apache's extensions is stripped.
public struct RPCBuilder: Equatable, Sendable {
    private enum Element: String {
        case methodCall
        case methodName
        case methodResponse
        case params
        case param
        case fault
        case value
        case int
        case i1
        case i2
        case i4
        case i8
        case boolean
        case string
        case double
        case base64
        case dateTime = "dateTime.iso8601"
        case null = "nil"
        case array
        case data
        case structure = "struct"
        case member
        case name

        /// True for elements that contain only text.
        var isText: Bool {
            switch self {
            case .methodName, .int, .i1, .i2, .i4, .i8, .boolean, .string, .double, .base64,
                .dateTime, .null, .name:
                true
            case .methodCall, .methodResponse, .params, .param, .fault, .value, .array, .data,
                .structure, .member:
                false
            }
        }
    }

    /// An open element and its content so far.
    private struct Frame: Equatable {
        var element: Element
        var name: String?
        /// The element's single child value.
        var value: RPCValue?
        /// Values of `params` and `data`.
        var values: [RPCValue]?
        var members: [RPCMember] = []
        var isFault = false
    }

    private let limits: RPCLimits
    private var stack: [Frame] = []
    /// The character data since the last start or end tag.
    private var text: [UInt8] = []
    private var depth = 0
    private var count = 0
    private var document: RPCDocument?

    public init(limits: RPCLimits = .call) { self.limits = limits }

    /// Handles a start tag.
    public mutating func start(_ name: String) throws(RPCParseError) {
        let localName = name.utf8.starts(with: "ex:".utf8) ? String(name.dropFirst(3)) : name
        guard let element = Element(rawValue: localName) else {
            throw .misplaced("element \(RPCFault.shortened(name)) is not known")
        }
        guard isAllowed(element), isWhitespace else {
            throw .misplaced("\(localName) is not allowed here")
        }
        text.removeAll(keepingCapacity: true)
        if element == .value {
            depth += 1
            guard depth <= limits.maximumDepth else { throw .tooDeep }
        }
        if element == .value || element == .member {
            count += 1
            guard count <= limits.maximumValues else { throw .tooManyValues }
        }
        var frame = Frame(element: element)
        if element == .params || element == .data { frame.values = [] }
        stack.append(frame)
    }

    /// Handles character data, which may arrive in several pieces.
    public mutating func characters(_ bytes: Span<UInt8>) {
        text.append(bytes: bytes)
    }

    /// Handles the end tag of the innermost open element.
    public mutating func end() throws(RPCParseError) {
        guard let frame = stack.popLast() else { throw .misplaced("an end tag has no start tag") }
        switch frame.element {
        case .methodName, .name: try store(name: frame.element)
        case .int, .i1, .i2, .i4, .i8, .boolean, .string, .double, .base64, .dateTime, .null:
            let value = try scalar(frame.element)
            stack[stack.count - 1].value = value
        case .value:
            depth -= 1
            try store(value: frame)
        case .member:
            guard let name = frame.name, let value = frame.value else {
                throw .misplaced("a member lacks its name or value")
            }
            stack[stack.count - 1].members.append(RPCMember(name, value))
        case .structure: stack[stack.count - 1].value = .structure(frame.members)
        case .data, .params: stack[stack.count - 1].values = frame.values ?? []
        case .array:
            guard let values = frame.values else { throw .misplaced("an array lacks its data") }
            stack[stack.count - 1].value = .array(values)
        case .param:
            guard let value = frame.value else { throw .misplaced("a param lacks its value") }
            stack[stack.count - 1].values?.append(value)
        case .fault:
            stack[stack.count - 1].value = frame.value
            stack[stack.count - 1].isFault = true
        case .methodCall:
            guard let name = frame.name else { throw .misplaced("a call lacks its methodName") }
            document = .call(RPCCall(name, frame.values ?? []))
        case .methodResponse: document = .reply(try reply(frame))
        }
        guard frame.element.isText || frame.element == .value || isWhitespace else {
            throw .misplaced("there is text outside of values")
        }
        text.removeAll(keepingCapacity: true)
    }

    /// Returns the document. Throws unless its root element has ended.
    public func finish() throws(RPCParseError) -> RPCDocument {
        guard let document else { throw .misplaced("the document is incomplete") }
        return document
    }

    // MARK: Grammar

    private func isAllowed(_ element: Element) -> Bool {
        guard let parent = stack.last else {
            return document == nil && (element == .methodCall || element == .methodResponse)
        }
        switch (parent.element, element) {
        case (.methodCall, .methodName): return parent.name == nil && parent.values == nil
        case (.methodCall, .params): return parent.name != nil && parent.values == nil
        case (.methodResponse, .params), (.methodResponse, .fault):
            return parent.values == nil && !parent.isFault
        case (.params, .param), (.data, .value), (.structure, .member): return true
        case (.param, .value), (.fault, .value): return parent.value == nil
        case (.member, .name): return parent.name == nil
        case (.member, .value): return parent.name != nil && parent.value == nil
        case (.array, .data): return parent.values == nil
        case (.value, .array), (.value, .structure): return parent.value == nil
        case (.value, .methodName), (.value, .name): return false
        case (.value, let inner): return parent.value == nil && inner.isText
        default: return false
        }
    }

    // MARK: Values

    private mutating func store(name element: Element) throws(RPCParseError) {
        // A method name contains no whitespace, but some clients surround it with line breaks.
        let trimmed = element == .methodName ? trimmedText : text[...]
        guard !trimmed.isEmpty || element == .name else { throw .badContent("methodName") }
        stack[stack.count - 1].name = String(decoding: trimmed, as: UTF8.self)
    }

    private mutating func store(value frame: Frame) throws(RPCParseError) {
        guard frame.value == nil || isWhitespace else {
            throw .misplaced("there is text beside an element in a value")
        }
        let value = frame.value ?? .string(String(decoding: text, as: UTF8.self))
        if stack[stack.count - 1].element == .data {
            stack[stack.count - 1].values?.append(value)
        } else {
            stack[stack.count - 1].value = value
        }
    }

    private func scalar(_ element: Element) throws(RPCParseError) -> RPCValue {
        let name = element.rawValue
        switch element {
        case .string: return .string(String(decoding: text, as: UTF8.self))
        case .int, .i1, .i2, .i4, .i8:
            guard let number = Int64(trimmed) else { throw .badContent(name) }
            return .int(number)
        case .boolean:
            switch trimmed {
            case "1", "true": return .bool(true)
            case "0", "false": return .bool(false)
            default: throw .badContent(name)
            }
        case .double:
            guard isDouble else { throw .badContent(name) }
            return .double(trimmed)
        case .dateTime:
            let time = trimmed
            guard !time.isEmpty, time.utf8.count <= 64 else { throw .badContent(name) }
            return .dateTime(time)
        case .base64:
            guard let bytes = decodedBase64 else { throw .badContent(name) }
            return .base64(bytes)
        case .null:
            guard isWhitespace else { throw .badContent(name) }
            return .null
        case .methodCall, .methodName, .methodResponse, .params, .param, .fault, .value, .array,
            .data, .structure, .member, .name:
            preconditionFailure("\(name) is not a scalar")
        }
    }

    private func reply(_ frame: Frame) throws(RPCParseError) -> RPCReply {
        if frame.isFault {
            guard let value = frame.value, case .int(let code)? = value["faultCode"],
                let code = Int32(exactly: code), let text = value["faultString"]?.text
            else { throw .badContent("fault") }
            return .fault(RPCFault(code, text))
        }
        // Some servers return no parameter at all for a method without a result.
        guard let values = frame.values, values.count <= 1 else {
            throw .misplaced("a response must have exactly one result")
        }
        return .value(values.first ?? .null)
    }

    // MARK: Text

    private var isWhitespace: Bool { text.allSatisfy(RPCBuilder.isWhitespaceByte) }

    private static func isWhitespaceByte(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09
    }

    private var trimmedText: ArraySlice<UInt8> {
        var slice = text.drop(while: RPCBuilder.isWhitespaceByte)
        while let byte = slice.last, RPCBuilder.isWhitespaceByte(byte) { slice = slice.dropLast() }
        return slice
    }

    private var trimmed: String { String(decoding: trimmedText, as: UTF8.self) }

    /// True for a decimal number with or without an exponent, and for `nan`, `inf` and `-inf`.
    private var isDouble: Bool {
        let slice = trimmedText
        guard !slice.isEmpty, slice.count <= 400 else { return false }
        if ["nan", "inf", "-inf"].contains(trimmed) { return true }
        let digits = slice.filter { !"+-.eE".utf8.contains($0) }
        return !digits.isEmpty && digits.allSatisfy("0123456789".utf8.contains)
    }

    /// Decodes the text as Base64, ignoring whitespace. Nil if it is invalid or lacks its padding.
    private var decodedBase64: [UInt8]? {
        let digits = text.filter { !RPCBuilder.isWhitespaceByte($0) }
        let padding = digits.suffix(2).count { $0 == UInt8(ascii: "=") }
        guard digits.count % 4 == 0, !digits.dropLast(padding).contains(UInt8(ascii: "="))
        else { return nil }
        return Base64.decode(digits)
    }
}
