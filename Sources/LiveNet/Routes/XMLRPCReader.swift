import Protocols
import CExpat

/// Reads XML-RPC documents from untrusted bytes.
///
/// expat parses the XML, and `RPCBuilder` interprets the elements. A document type declaration is
/// refused, so the only entities are the five of XML itself. The encodings are those that expat supports:
/// UTF-8, UTF-16, ISO-8859-1 and US-ASCII.
public enum XMLRPCReader {
    public static func document(
        _ bytes: [UInt8], limits: RPCLimits = .call
    ) throws(RPCParseError) -> RPCDocument {
        guard bytes.count <= limits.maximumBytes else { throw .tooLarge }
        let context = ParserContext(limits)
        return try context.run(bytes)
    }

    public static func call(
        _ bytes: [UInt8], limits: RPCLimits = .call
    ) throws(RPCParseError) -> RPCCall {
        guard case .call(let call) = try document(bytes, limits: limits) else {
            throw .misplaced("a methodCall is expected")
        }
        return call
    }

    public static func reply(
        _ bytes: [UInt8], limits: RPCLimits = .reply
    ) throws(RPCParseError) -> RPCReply {
        guard case .reply(let reply) = try document(bytes, limits: limits) else {
            throw .misplaced("a methodResponse is expected")
        }
        return reply
    }
}

extension RPCPlan {
    /// Plans the calls in a request body. A body that is not a valid call gets a fault.
    public init(context body: [UInt8]) {
        do throws(RPCParseError) {
            self.init(try XMLRPCReader.call(body))
        } catch {
            self.init(refusing: error.fault)
        }
    }
}

/// The state that expat's callbacks share while one document is parsed.
private final class ParserContext {
    private var builder: RPCBuilder
    private var error: RPCParseError?
    private let parser: XML_Parser

    init(_ limits: RPCLimits) {
        builder = RPCBuilder(limits: limits)
        guard let parser = XML_ParserCreate(nil) else {
            preconditionFailure("no memory for an XML parser")
        }
        self.parser = parser
    }

    deinit { XML_ParserFree(parser) }

    func run(_ bytes: [UInt8]) throws(RPCParseError) -> RPCDocument {
        XML_SetUserData(parser, Unmanaged.passUnretained(self).toOpaque())
        XML_SetElementHandler(
            parser,
            { data, name, _ in
                let name = String(cString: name!)
                ParserContext.of(data).attempt { builder throws(RPCParseError) in
                    try builder.start(name)
                }
            },
            { data, _ in
                ParserContext.of(data).attempt { builder throws(RPCParseError) in try builder.end()
                }
            })
        XML_SetCharacterDataHandler(parser) { data, text, count in
            let text = UnsafeRawBufferPointer(start: text, count: Int(count))
            ParserContext.of(data).attempt { builder in text.withSpan { builder.characters($0) } }
        }
        XML_SetStartDoctypeDeclHandler(parser) { data, _, _, _, _ in
            ParserContext.of(data).fail(.documentType)
        }
        let status = bytes.withUnsafeBytes {
            XML_Parse(
                parser, $0.baseAddress?.assumingMemoryBound(to: CChar.self), Int32($0.count), 1)
        }
        if let error { throw error }
        guard status == XML_STATUS_OK else { throw failure }
        return try builder.finish()
    }

    /// The error that expat reports.
    private var failure: RPCParseError {
        let code = XML_GetErrorCode(parser)
        if code == XML_ERROR_UNKNOWN_ENCODING || code == XML_ERROR_INCORRECT_ENCODING {
            return .unknownEncoding
        }
        let reason = XML_ErrorString(code).map { String(cString: $0) } ?? "error"
        return .notWellFormed("\(reason) in line \(XML_GetCurrentLineNumber(parser))")
    }

    private func attempt(_ body: (inout RPCBuilder) throws(RPCParseError) -> Void) {
        // expat may call back even after it was told to stop.
        guard error == nil else { return }
        do { try body(&builder) } catch { fail(error) }
    }

    private func fail(_ reason: RPCParseError) {
        guard error == nil else { return }
        error = reason
        XML_StopParser(parser, XML_Bool(XML_FALSE))
    }

    private static func of(_ data: UnsafeMutableRawPointer?) -> ParserContext {
        Unmanaged<ParserContext>.fromOpaque(data!).takeUnretainedValue()
    }
}
