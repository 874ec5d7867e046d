import FoundationEssentials

/// Converts messages to the payloads of a link and back.
///
/// A payload starts with a byte that names the format. It is therefore never empty, which a link
/// would take for a keep-alive.
struct MessageCodec<Message> {
    let encode: (Message) throws -> [UInt8]
    let decode: ([UInt8]) throws -> Message

    private enum Format: UInt8 {
        case wire = 1
        case json = 2
    }

    private struct WrongFormat: Error, CustomStringConvertible {
        let description = "one side uses Codable messages, and the other Wire"
    }

    private static func body(of payload: [UInt8], _ format: Format) throws -> ArraySlice<UInt8> {
        guard payload.first == format.rawValue else { throw WrongFormat() }
        return payload.dropFirst()
    }
}

extension MessageCodec where Message: Wire {
    static var wire: Self {
        Self(
            encode: { [Format.wire.rawValue] + $0.encoded() },
            decode: { try Message(decoding: Array(body(of: $0, .wire))) })
    }
}

extension MessageCodec where Message: Codable {
    static var json: Self {
        let encoder = JSONEncoder()
        let decoder = JSONDecoder()
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        decoder.nonConformingFloatDecodingStrategy = .convertFromString(
            positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return Self(
            encode: { try [Format.json.rawValue] + Array(encoder.encode($0)) },
            decode: { try decoder.decode(Message.self, from: Data(body(of: $0, .json))) })
    }
}
