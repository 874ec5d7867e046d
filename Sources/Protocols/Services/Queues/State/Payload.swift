/// The body or the result of a job.
enum Payload: Wire {
    case inline([UInt8])
    indirect case sealed(PayloadSpan)

    /// Takes the place of the length of an inline payload, which is always smaller.
    fileprivate static let sealedMarker: UInt64 = 1 << 21 - 1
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

/// A payload that stays in the array in which it is stored.
enum PayloadSlice {
    case inline([UInt8], Range<Int>)
    case sealed(PayloadSpan)

    @inline(__always)
    init(_ payload: Payload) {
        switch payload {
        case .inline(let bytes): self = .inline(bytes, bytes.indices)
        case .sealed(let span): self = .sealed(span)
        }
    }

    /// Reads an encoded `Payload`.
    @inline(__always)
    init(from reader: inout ByteReader) throws(DecodeError) {
        let count = try reader.count(limit: Int(Payload.sealedMarker))
        if count == Int(Payload.sealedMarker) {
            self = .sealed(try reader.read())
        } else {
            try reader.skip(count)
            self = .inline(reader.bytes, reader.offset - count..<reader.offset)
        }
    }

    @inline(__always) var count: Int {
        switch self {
        case .inline(_, let range): range.count
        case .sealed(let span): span.length
        }
    }
}

/// Gets the payloads for an answer, and notes the blocks that it needs.
struct PayloadReader {
    /// Nil to only find the blocks, or if there are none.
    private let store: Box<PayloadStore>?
    private(set) var blocks: [UInt64] = []
    /// The block that `locate` has last used. The next payload is usually in it too.
    private var recent: (number: UInt64, bytes: [UInt8]) = (.max, [])

    init() { store = nil }

    @inline(__always)
    init(_ store: borrowing PayloadStore) {
        self.store = store.blocks.isEmpty ? nil : Box(copy store)
    }

    /// Nil if the payload is evicted or gone.
    @inline(__always)
    mutating func read(_ payload: Payload) -> [UInt8]? {
        guard let span = payload.span else { return payload.bytes }
        note(span)
        return store?.value[span]
    }

    /// Like `read`, but copies only a payload that spans several blocks.
    @inline(__always)
    mutating func locate(_ payload: PayloadSlice) -> (bytes: [UInt8], range: Range<Int>)? {
        switch payload {
        case .inline(let bytes, let range): return (bytes, range)
        case .sealed(let span):
            note(span)
            let number = span.blocks.lowerBound
            if recent.number != number { recent = (number, store?.value.bytes(of: number) ?? []) }
            let range = span.range
            if range.upperBound <= recent.bytes.count { return (recent.bytes, range) }
            return store?.value[span].map { ($0, $0.indices) }
        }
    }

    @inline(__always)
    mutating func note(_ span: PayloadSpan) {
        for block in span.blocks where !blocks.contains(block) { blocks.append(block) }
    }

    /// The size of an answer with `bytes` of content, or that of the blocks for it if that is more.
    /// Small jobs could otherwise make a node load a block for each.
    @inline(__always)
    func cost(ofContent bytes: Int) -> Int { max(bytes, (blocks.count - 1) * (64 << 10)) }
}
