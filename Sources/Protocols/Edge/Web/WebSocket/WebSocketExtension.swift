/// An extension that a client offers or a server accepts (RFC 6455, 9.1).
public struct WebSocketExtension: Equatable, Sendable {
    /// A parameter of an extension.
    public struct Parameter: Equatable, Sendable {
        /// Lowercased.
        public var name: String
        /// The unquoted value; nil if the parameter has none.
        public var value: String?

        public init(_ name: String, _ value: String? = nil) {
            self.name = name
            self.value = value
        }
    }

    public static let field = "Sec-WebSocket-Extensions"

    /// Lowercased.
    public var name: String
    /// The parameters in order, including duplicates.
    public var parameters: [Parameter]

    public init(_ name: String, _ parameters: [Parameter] = []) {
        self.name = name
        self.parameters = parameters
    }

    /// All extensions listed in the fields, in order. Returns nil if a field violates the grammar
    /// of RFC 6455, 9.1, in which case the handshake must fail.
    public static func list(in fields: HTTPFields) -> [WebSocketExtension]? {
        var all: [WebSocketExtension] = []
        for value in fields.values(of: field) {
            var reader = Reader(bytes: Array(value))
            guard let some = reader.list() else { return nil }
            all.append(contentsOf: some)
        }
        return all
    }

    /// Parses the value of one field.
    private struct Reader {
        let bytes: [UInt8]
        var position = 0

        /// A comma-separated list of at least one extension. Empty elements are allowed (RFC 9110,
        /// 5.6.1.2).
        mutating func list() -> [WebSocketExtension]? {
            var found: [WebSocketExtension] = []
            while true {
                skipSpaces()
                if !isAtEnd, bytes[position] != UInt8(ascii: ",") {
                    guard let one = element() else { return nil }
                    found.append(one)
                }
                if isAtEnd { return found.isEmpty ? nil : found }
                guard take(UInt8(ascii: ",")) else { return nil }
            }
        }

        /// `token *( ";" token [ "=" ( token / quoted-string ) ] )`, and any trailing whitespace.
        private mutating func element() -> WebSocketExtension? {
            guard let name = token() else { return nil }
            var result = WebSocketExtension(HTTPFields.lowercased(name))
            skipSpaces()
            while take(UInt8(ascii: ";")) {
                skipSpaces()
                guard let name = token() else { return nil }
                var parameter = Parameter(HTTPFields.lowercased(name))
                skipSpaces()
                if take(UInt8(ascii: "=")) {
                    skipSpaces()
                    guard let value = take(UInt8(ascii: "\"")) ? quoted() : token() else {
                        return nil
                    }
                    parameter.value = String(decoding: value, as: UTF8.self)
                }
                result.parameters.append(parameter)
                skipSpaces()
            }
            return result
        }

        private mutating func token() -> ArraySlice<UInt8>? {
            let start = position
            while !isAtEnd, HTTP1Parser.isTokenByte(bytes[position]) { position += 1 }
            return position > start ? bytes[start..<position] : nil
        }

        /// Parses a quoted string after its opening quote. Once unescaped, it must be a token.
        private mutating func quoted() -> ArraySlice<UInt8>? {
            var value: ArraySlice<UInt8> = []
            while !isAtEnd {
                if take(UInt8(ascii: "\"")) { return value.isEmpty ? nil : value }
                _ = take(UInt8(ascii: "\\"))
                guard !isAtEnd, HTTP1Parser.isTokenByte(bytes[position]) else { return nil }
                value.append(bytes[position])
                position += 1
            }
            return nil
        }

        private var isAtEnd: Bool { position == bytes.count }

        private mutating func take(_ byte: UInt8) -> Bool {
            guard !isAtEnd, bytes[position] == byte else { return false }
            position += 1
            return true
        }

        private mutating func skipSpaces() {
            while take(0x20) || take(0x09) {}
        }
    }
}
