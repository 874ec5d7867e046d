/// The body or the result of a job.
enum Payload: Wire {
    case inline([UInt8])
    indirect case sealed(PayloadSpan)

    /// Takes the place of the length of an inline payload, which is always smaller.
    private static let sealedMarker: UInt64 = 1 << 21 - 1
    /// The memory for a span in a packed message.
    private static let spanBytes = 10

    @inline(__always) var count: Int {
        switch self {
        case .inline(let bytes): bytes.count
        case .sealed(let span): span.length
        }
    }

    @inline(__always) var bytes: [UInt8]? {
        if case .inline(let bytes) = self { bytes } else { nil }
    }
    @inline(__always) var span: PayloadSpan? {
        if case .sealed(let span) = self { span } else { nil }
    }

    /// By how much the payload is larger than the memory that it takes in its message.
    @inline(__always) var savedBytes: Int { span.map { $0.length - Self.spanBytes } ?? 0 }

    func write(to writer: inout ByteWriter) {
        switch self {
        case .inline(let bytes): writer.write(bytes)
        case .sealed(let span): writer.write(fields: Self.sealedMarker, span)
        }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        let count = try reader.number()
        guard count <= Self.sealedMarker else { throw .malformed }
        self =
            count == Self.sealedMarker
            ? .sealed(try reader.read()) : .inline(try reader.take(Int(count)))
    }
}

/// Gets the payloads for an answer, and notes the blocks that it needs.
struct PayloadReader {
    /// Nil to only find the blocks, or if there are none.
    private let store: Box<PayloadStore>?
    private(set) var blocks: [UInt64] = []

    init() { store = nil }

    @inline(__always)
    init(_ store: borrowing PayloadStore) {
        self.store = store.blocks.isEmpty ? nil : Box(copy store)
    }

    /// Nil if the payload is evicted or gone.
    @inline(__always)
    mutating func read(_ payload: Payload) -> [UInt8]? {
        guard let span = payload.span else { return payload.bytes }
        for block in span.blocks where !blocks.contains(block) { blocks.append(block) }
        return store?.value[span]
    }

    /// The size of an answer with `bytes` of content, or that of the blocks for it if that is more.
    /// Small jobs could otherwise make a node load a block for each.
    @inline(__always)
    func cost(ofContent bytes: Int) -> Int { max(bytes, (blocks.count - 1) * (64 << 10)) }
}
