/// The header fields of one HTTP message, in the order in which they were sent (RFC 9110, 5).
///
/// All names and values share one array, so a request costs two allocations however many fields it
/// has. Names are compared case-insensitively (ASCII only).
public struct HTTPFields: Equatable, Sendable {
    struct Span: Equatable, Sendable {
        var nameStart: UInt32
        var valueStart: UInt32
        var valueEnd: UInt32

        /// The range of the name in `bytes`.
        var name: Range<Int> { Int(nameStart)..<Int(valueStart) }
        /// The range of the value in `bytes`.
        var value: Range<Int> { Int(valueStart)..<Int(valueEnd) }
    }

    private(set) var bytes: [UInt8] = []
    private(set) var spans: [Span] = []
    /// A bit set of the name lengths. It rejects most lookups of absent fields, which are the
    /// common case.
    private var lengths: UInt64 = 0

    public init() {}

    /// The number of fields; a repeated name counts each time.
    public var count: Int { spans.count }

    public mutating func append(_ name: String, _ value: String) {
        var (name, value) = (name, value)
        name.withUTF8 { name in value.withUTF8 { append(name, $0) } }
    }

    /// Appends a field whose name and value are ranges of `line`.
    mutating func append(name: Range<Int>, value: Range<Int>, in line: [UInt8]) {
        line.withUnsafeBufferPointer {
            append(.init(rebasing: $0[name]), .init(rebasing: $0[value]))
        }
    }

    private mutating func append(
        _ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>
    ) {
        if spans.isEmpty {
            bytes.reserveCapacity(192)
            spans.reserveCapacity(6)
        }
        lengths |= 1 &<< UInt64(name.count)
        let start = UInt32(bytes.count)
        bytes.append(contentsOf: name)
        let middle = UInt32(bytes.count)
        bytes.append(contentsOf: value)
        spans.append(Span(nameStart: start, valueStart: middle, valueEnd: UInt32(bytes.count)))
    }

    public func count(of name: String) -> Int {
        var (count, position) = (0, 0)
        while let (next, _) = findField(of: name, from: position) {
            (count, position) = (count + 1, next + 1)
        }
        return count
    }

    /// The value of the first field with this name. Invalid UTF-8 is replaced with U+FFFD.
    public subscript(name: String) -> String? {
        guard let range = firstValueRange(of: name) else { return nil }
        return String(decoding: bytes[range], as: UTF8.self)
    }

    /// The names with their values in order, for encoders and traces.
    public var pairs: [(name: String, value: String)] {
        spans.map {
            (
                String(decoding: bytes[$0.name], as: UTF8.self),
                String(decoding: bytes[$0.value], as: UTF8.self)
            )
        }
    }

    /// True if a comma-separated list in a field with this name contains the token (RFC 9110,
    /// 5.6.1).
    public func contains(token: String, in name: String) -> Bool {
        let tokens = tokens(of: name)
        return !tokens.isEmpty && tokens.contains(HTTPFields.lowercased(token.utf8))
    }

    /// The lowercased elements of the comma-separated lists in all fields with this name, in order.
    public func tokens(of name: String) -> [String] {
        guard mayContain(name) else { return [] }
        var found: [String] = []
        for value in valueRanges(of: name) {
            for part in bytes[value].split(separator: UInt8(ascii: ",")) {
                let trimmed = HTTPFields.trimmed(bytes, part.startIndex..<part.endIndex)
                guard !trimmed.isEmpty else { continue }
                found.append(HTTPFields.lowercased(bytes[trimmed]))
            }
        }
        return found
    }

    func values(of name: String) -> [ArraySlice<UInt8>] { valueRanges(of: name).map { bytes[$0] } }

    /// The range in `bytes` of the first value with this name.
    func firstValueRange(of name: String) -> Range<Int>? { findField(of: name, from: 0)?.value }

    /// The ranges in `bytes` of all values with this name.
    private func valueRanges(of name: String) -> [Range<Int>] {
        var found: [Range<Int>] = []
        var position = 0
        while let (next, value) = findField(of: name, from: position) {
            found.append(value)
            position = next + 1
        }
        return found
    }

    @inline(__always)
    private func mayContain(_ name: String) -> Bool { lengths & 1 &<< UInt64(name.utf8.count) != 0 }

    /// The first field with this name at or after position `start`.
    @inline(__always)
    private func findField(of name: String, from start: Int) -> (position: Int, value: Range<Int>)?
    {
        mayContain(name) ? search(name, from: start) : nil
    }

    private func search(_ name: String, from start: Int) -> (position: Int, value: Range<Int>)? {
        var name = name
        // Reading from a contiguous buffer is ten times as fast as reading from `name.utf8`.
        return name.withUTF8 { name in
            for position in start..<spans.count where spans[position].name.count == name.count {
                let first = spans[position].name.lowerBound
                if name.indices.allSatisfy({
                    Self.folded(bytes[first + $0]) == Self.folded(name[$0])
                }) {
                    return (position, spans[position].value)
                }
            }
            return nil
        }
    }

    /// Lowercases an ASCII letter and leaves any other byte unchanged.
    @inline(__always)
    static func folded(_ byte: UInt8) -> UInt8 {
        byte >= 0x41 && byte <= 0x5A ? byte | 0x20 : byte
    }

    /// `range` without leading and trailing spaces and tabs.
    static func trimmed(_ bytes: [UInt8], _ range: Range<Int>) -> Range<Int> {
        var low = range.lowerBound
        var high = range.upperBound
        while low < high, bytes[low] == 0x20 || bytes[low] == 0x09 { low += 1 }
        while high > low, bytes[high - 1] == 0x20 || bytes[high - 1] == 0x09 { high -= 1 }
        return low..<high
    }

    /// Lowercases ASCII letters only.
    static func lowercased(_ text: some Collection<UInt8>) -> String {
        String(decoding: text.lazy.map(folded), as: UTF8.self)
    }
}

extension HTTPFields: ExpressibleByDictionaryLiteral {
    /// Repeated names are kept.
    public init(dictionaryLiteral pairs: (String, String)...) {
        for (name, value) in pairs { append(name, value) }
    }
}
