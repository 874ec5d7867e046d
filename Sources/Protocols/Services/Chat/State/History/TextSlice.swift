/// Valid UTF-8 within a byte array, compared by its bytes. It shares the array, so do not store it.
public struct TextSlice: Wire {
    let bytes: [UInt8]
    let range: Range<Int>

    public init(_ bytes: [UInt8], in range: Range<Int>) {
        self.bytes = bytes
        self.range = range
    }
    init(_ text: String) { self.init(Array(text.utf8), in: 0..<text.utf8.count) }

    @inline(__always)
    public init(from reader: inout ByteReader) throws(DecodeError) {
        range = try reader.textRange()
        bytes = reader.bytes
    }

    public var count: Int { range.count }
    var string: String { withSpan { $0.text } }

    @inline(__always)
    public func withSpan<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        bytes.withSpan(in: range, body)
    }

    /// `keys` must be ascending and not empty. A single key takes one comparison.
    func isIn(_ keys: [TextKey]) -> Bool {
        withSpan { text in
            let index = (0..<keys.count - 1).partitioningIndex { keys[$0].compare(to: text) >= 0 }
            return keys[index].compare(to: text) == 0
        }
    }

    public func write(to writer: inout ByteWriter) { withSpan { writer.write(prefixed: $0) } }

    public static func == (a: TextSlice, b: TextSlice) -> Bool {
        a.withSpan { left in b.withSpan { left.compare(to: $0) == 0 } }
    }
}
