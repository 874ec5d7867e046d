/// The header fields of one HTTP message, in the order in which they were sent (RFC 9110, 5).
///
/// All names and values share one array, so a request costs one allocation however many fields it
/// has. Names are compared case-insensitively (ASCII only).
public struct HTTPFields: Equatable, Sendable {
    /// Where a field is in `bytes`.
    struct Location {
        let name: Range<Int>
        let value: Range<Int>
    }

    /// For each field: the lengths of its name and value in four bytes each, the name, the value.
    @usableFromInline private(set) var bytes: [UInt8] = []
    /// Bit sets of the names' lengths and first letters. They reject most lookups of absent fields,
    /// which are the common case.
    @usableFromInline var lengths: UInt32 = 0
    @usableFromInline var initials: UInt32 = 0
    private var fieldCount: UInt32 = 0
    /// A value has a control character other than a tab.
    private(set) var hasControls = false

    public init() {}

    /// The number of fields; a repeated name counts each time.
    public var count: Int { Int(fieldCount) }

    var mayRepeatNames: Bool { lengths.nonzeroBitCount < count }

    /// The size of all names and values.
    var textBytes: Int { bytes.count - 8 * count }

    public mutating func append(_ name: String, _ value: String) {
        name.withSpan { name in value.withSpan { append(name, $0, expecting: 128) } }
        if !bytes.hasNoControls(in: bytes.count - value.utf8.count..<bytes.count) {
            hasControls = true
        }
    }

    /// Appends a validated field whose name and value are ranges of `input`.
    @inline(__always)
    mutating func append(name: Range<Int>, value: Range<Int>, in input: [UInt8]) {
        let expected = min(input.count - name.lowerBound + 48, 960)
        input.withSpan(in: name) { name in
            input.withSpan(in: value) { append(name, $0, expecting: expected) }
        }
    }

    /// The first field reserves `totalBytes`.
    private mutating func append(
        _ name: Span<UInt8>, _ value: Span<UInt8>, expecting totalBytes: Int
    ) {
        bytes.append(atMost: max(8 + name.count + value.count, count == 0 ? totalBytes : 0)) {
            $0.put(fixed: UInt32(name.count))
            $0.put(fixed: UInt32(value.count))
            $0.put(name)
            $0.put(value)
        }
        lengths |= 1 &<< name.count
        initials |= 1 &<< (name.isEmpty ? 0 : name[0])
        fieldCount += 1
    }

    @inlinable @inline(__always)
    package func contains(_ name: String) -> Bool { firstValueRange(of: name) != nil }

    public func count(of name: String) -> Int { valueRanges(of: name).count }

    /// The value of the first field with this name. Invalid UTF-8 is replaced with U+FFFD.
    @inlinable public subscript(name: String) -> String? {
        get { firstValueRange(of: name).map { text(in: $0) } }
    }

    /// Lends the value of the first field with this name.
    @inlinable
    package func withValue<Result>(
        of name: String, _ body: (Span<UInt8>) -> Result
    ) -> Result? {
        firstValueRange(of: name).map { bytes.withSpan(in: $0, body) }
    }

    /// The names with their values in order, for encoders and traces.
    public var pairs: [(name: String, value: String)] {
        var pairs: [(name: String, value: String)] = []
        forEachLocation { pairs.append((text(in: $0.name), text(in: $0.value))) }
        return pairs
    }

    /// True if a comma-separated list in a field with this name contains the token (RFC 9110,
    /// 5.6.1).
    @inline(__always)
    public func contains(token: String, in name: String) -> Bool {
        var isFound = false
        forEachToken(of: name) { range in
            if token.withSpan({ bytes.equalsIgnoringCase($0, in: range) }) { isFound = true }
        }
        return isFound
    }

    /// The lowercased elements of the comma-separated lists in all fields with this name, in order.
    public func tokens(of name: String) -> [String] {
        var found: [String] = []
        forEachToken(of: name) { found.append(HTTPFields.lowercased(bytes[$0])) }
        return found
    }

    private func forEachToken(of name: String, _ body: (Range<Int>) -> Void) {
        var offset = 0
        while let value = firstValueRange(of: name, from: offset) {
            var start = value.lowerBound
            offset = value.upperBound
            while start < offset {
                let end = bytes.endOfRun(in: start..<offset) { $0 != UInt8(ascii: ",") }
                let token = HTTPFields.trimmed(bytes, start..<end)
                if !token.isEmpty { body(token) }
                start = end + 1
            }
        }
    }

    func values(of name: String) -> [ArraySlice<UInt8>] { valueRanges(of: name).map { bytes[$0] } }

    /// The ranges in `bytes` of all values with this name.
    private func valueRanges(of name: String) -> [Range<Int>] {
        var found: [Range<Int>] = []
        while let value = firstValueRange(of: name, from: found.last?.upperBound ?? 0) {
            found.append(value)
        }
        return found
    }

    /// The range in `bytes` of the first value with this name. `offset` is 0 or the end of a value.
    @inlinable @inline(__always)
    func firstValueRange(of name: String, from offset: Int = 0) -> Range<Int>? {
        lengths & 1 &<< name.utf8.count != 0 && mayContain(initial: name.utf8.first ?? 0)
            ? search(name, from: offset) : nil
    }

    @usableFromInline
    func search(_ name: String, from offset: Int) -> Range<Int>? {
        var offset = offset
        return name.withSpan { name in
            while let location = nextLocation(at: &offset) {
                if bytes.equalsIgnoringCase(name, in: location.name) { return location.value }
            }
            return nil
        }
    }

    /// The shift uses only the low five bits, which are the same in both cases of a letter.
    @inlinable func mayContain(initial: UInt8) -> Bool { initials & 1 &<< initial != 0 }

    func forEachLocation(_ body: (Location) -> Void) {
        var offset = 0
        while let location = nextLocation(at: &offset) { body(location) }
    }

    private func nextLocation(at offset: inout Int) -> Location? {
        let start = offset + 8
        guard start <= bytes.count else { return nil }
        let middle = start + Int(bytes.load32(at: offset))
        offset = middle + Int(bytes.load32(at: offset + 4))
        return Location(name: start..<middle, value: middle..<offset)
    }

    @usableFromInline
    func text(in range: Range<Int>) -> String { bytes.text(in: range) }

    /// Lowercases an ASCII letter and leaves any other byte unchanged.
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
