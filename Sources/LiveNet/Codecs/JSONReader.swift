import ParleyKernel
import CJSON

/// Why a JSON document is rejected.
public enum JSONError: String, Error, Equatable, Sendable, CustomStringConvertible {
    /// The bytes are not one JSON value (RFC 8259).
    case malformed = "not valid JSON"
    /// A string is not UTF-8, or has an unpaired surrogate.
    case badUTF8 = "not valid UTF-8"
    case tooDeep = "nested too deeply"
    case tooLarge = "too long"
    case badNumber = "a number is not in JSON format"
    case outOfMemory = "out of memory"

    /// A short message for the sender of the document.
    public var description: String { rawValue }
}

/// The type of the value at a path. The order matches `cjson_kind`.
public enum JSONKind: UInt32, Equatable, Sendable {
    /// The key is absent, or its parent is not an object.
    case missing
    case null
    case bool
    case integer
    /// A number with a fraction or an exponent.
    case fraction
    case string
    case array
    case object
}

/// Parses JSON documents and looks up typed values in the most recent one.
///
/// ## Overview
/// A reader can be reused for any number of documents. `parse` validates the whole document
/// (syntax, UTF-8, depth, size) before any lookup. If an object has a duplicate key, the first one
/// wins. Numbers may have any size: one that is too large for the parser reads as a `fraction` near
/// the largest `Double`, and `text` returns it as it was sent.
///
/// ## Function
/// A path is one key, or a key followed by a key of the nested object. Keys are compared after
/// unescaping. Each lookup is linear in the size of the object. Not thread-safe.
public final class JSONReader {
    private let parser: OpaquePointer
    /// The original bytes of the document, for `text`.
    private var source: [UInt8] = []
    /// The arrays being iterated, outermost first.
    private var visits: [Visit] = []

    /// By default, the largest job or result fits together with a pair of brackets.
    public init(maximumBytes: Int = 1 << 20 + 2, maximumDepth: Int = 32) {
        precondition(maximumBytes > 0 && maximumDepth > 0)
        guard let parser = cjson_create(maximumBytes, maximumDepth) else {
            preconditionFailure("no memory for a JSON parser")
        }
        self.parser = parser
    }

    deinit { cjson_destroy(parser) }

    /// Parses a document, replacing the previous one. After an error, every lookup finds nothing.
    public func parse(_ bytes: [UInt8]) throws(JSONError) {
        source = []
        var status = cjson_parse(parser, bytes, bytes.count)
        if status == CJSON_BAD_NUMBER || status == CJSON_MALFORMED,
            let clamped = Self.clamped(bytes)
        {
            status = cjson_parse(parser, clamped, clamped.count)
        }
        switch status {
        case CJSON_OK: source = bytes
        case CJSON_BAD_UTF8: throw .badUTF8
        case CJSON_TOO_DEEP: throw .tooDeep
        case CJSON_TOO_LARGE: throw .tooLarge
        case CJSON_BAD_NUMBER: throw .badNumber
        case CJSON_OUT_OF_MEMORY: throw .outOfMemory
        default: throw .malformed
        }
    }

    /// The same document with oversized numbers clamped to what the parser can hold; nil if it has
    /// none, or is malformed.
    private static func clamped(_ bytes: [UInt8]) -> [UInt8]? {
        var scanner = JSONScanner(bytes)
        guard (try? scanner.document()) != nil, !scanner.hugeNumbers.isEmpty else { return nil }
        var clamped = bytes
        for number in scanner.hugeNumbers {
            // The replacement is never longer: the shortest of these numbers is 1e309.
            let sign = bytes[number.lowerBound] == UInt8(ascii: "-") ? "-" : ""
            let digits = Array("\(sign)1e308".utf8)
            let space = [UInt8](repeating: 0x20, count: number.count - digits.count)
            clamped.replaceSubrange(number, with: digits + space)
        }
        return clamped
    }

    // MARK: One value

    /// The type of the root value; `missing` if there is no document.
    public var root: JSONKind { Value(raw: cjson_at(parser, nil, 0)).kind }

    /// The root if it is a string, as an array element may be inside `forEach`; otherwise `nil`.
    public var rootString: String? { Value(raw: cjson_at(parser, nil, 0)).string }

    public func kind(_ key: StaticString, _ inner: StaticString? = nil) -> JSONKind {
        value(key, inner).kind
    }

    /// The string at a path, unescaped; `nil` when it is not a string.
    public func string(_ key: StaticString, _ inner: StaticString? = nil) -> String? {
        value(key, inner).string
    }

    /// The bytes of the string at a path, unescaped; `nil` when it is not a string.
    public func bytes(_ key: StaticString, _ inner: StaticString? = nil) -> [UInt8]? {
        value(key, inner).utf8.map { Array($0) }
    }

    /// The value at a path as JSON without white space; `nil` if it is missing. Numbers and strings
    /// keep their original spelling.
    public func text(_ key: StaticString, _ inner: StaticString? = nil) -> [UInt8]? {
        raw(["\(key)"] + (inner.map { ["\($0)"] } ?? []))
    }

    public func text(_ key: StaticString, member: String) -> [UInt8]? { raw(["\(key)", member]) }

    private func raw(_ path: [String]) -> [UInt8]? {
        guard root != .missing else { return nil }
        for level in visits.indices {
            let outer = level == 0 ? 0 : visits[level - 1].offset
            visits[level].seek(in: source, from: outer)
        }
        var scanner = JSONScanner(source, at: visits.last?.offset ?? 0)
        var value: Range<Int>?
        for key in path {
            value = scanner.enter(key)
            if value == nil { return nil }
        }
        return value.map { scanner.compact($0) }
    }

    /// The integer at a path; `nil` for any other value, or if it does not fit in 64 bits.
    public func int64(_ key: StaticString, _ inner: StaticString? = nil) -> Int64? {
        value(key, inner).int64
    }

    /// The integer or fraction at a path; `nil` for any other value.
    public func double(_ key: StaticString, _ inner: StaticString? = nil) -> Double? {
        let value = value(key, inner).raw
        return value.kind == CJSON_INTEGER || value.kind == CJSON_FRACTION ? value.number : nil
    }

    public func bool(_ key: StaticString, _ inner: StaticString? = nil) -> Bool? {
        value(key, inner).bool
    }

    // MARK: Arrays

    /// Calls `body` for each element of the array at a path, until it returns false. During the
    /// call, lookups are relative to that element. Returns false if there is no array.
    @discardableResult
    public func forEach(
        _ key: StaticString, _ inner: StaticString? = nil, _ body: () -> Bool
    ) -> Bool {
        visits.append(Visit(path: [key] + (inner.map { [$0] } ?? [])))
        defer { visits.removeLast() }
        return withoutActuallyEscaping(body) { body in
            var visitor = Visitor { [unowned self] in
                visits[visits.count - 1].index += 1
                return body()
            }
            return withUnsafeMutablePointer(to: &visitor) { visitor in
                withPath(key, inner.map(Self.raw)) {
                    cjson_visit(
                        parser, $0, $1,
                        { $0!.assumingMemoryBound(to: Visitor.self).pointee.body() }, visitor)
                }
            }
        }
    }

    private struct Visitor {
        let body: () -> Bool
    }

    /// The state of one `forEach`. An element's offset in the source is computed only when its text
    /// is requested.
    private struct Visit {
        let path: [StaticString]
        /// The index of the current element.
        var index = -1
        /// The index of the element that starts at `offset`.
        private var offsetIndex = -1
        private(set) var offset = 0

        init(path: [StaticString]) { self.path = path }

        mutating func seek(in source: [UInt8], from outer: Int) {
            guard offsetIndex < index else { return }
            var scanner = JSONScanner(source, at: offsetIndex < 0 ? outer : offset)
            if offsetIndex < 0 { for key in path { _ = scanner.enter("\(key)") } }
            while offsetIndex < index {
                if offsetIndex >= 0 { _ = try? scanner.nextValue() }
                _ = try? scanner.nextElement(isFirst: offsetIndex < 0)
                offsetIndex += 1
            }
            offset = scanner.offset
        }
    }

    /// How many elements the array at a path has; `nil` when it is not an array.
    public func count(_ key: StaticString, _ inner: StaticString? = nil) -> Int? {
        map(key, inner) { () }?.count
    }

    /// The strings of the array at a path; `nil` if it is not an array of at most `limit` strings.
    public func strings(
        _ key: StaticString, _ inner: StaticString? = nil, limit: Int = 1024
    ) -> [String]? {
        let strings = map(key, inner) { rootString }
        return strings?.count ?? 0 <= limit ? strings : nil
    }

    /// Transforms each element of the array at a path, with lookups as in `forEach`. Returns `nil`
    /// if there is no array, or if `body` returns nil for any element.
    public func map<Element>(
        _ key: StaticString, _ inner: StaticString? = nil, _ body: () -> Element?
    ) -> [Element]? {
        var values: [Element] = []
        var isValid = true
        let isArray = forEach(key, inner) {
            if let value = body() { values.append(value) } else { isValid = false }
            return isValid
        }
        return isArray && isValid ? values : nil
    }

    // MARK: Paths

    public func value(_ key: StaticString, _ inner: StaticString?) -> Value {
        Value(raw: withPath(key, inner.map(Self.raw)) { cjson_at(parser, $0, $1) })
    }

    /// Looks up several members of the root, or of the object at `key`, in one pass.
    public func find(_ names: Names, in key: StaticString? = nil, into members: inout Members) {
        while members.raw.count < names.count { members.raw.append(cjson_value()) }
        var path = key.map(Self.raw) ?? cjson_key()
        members.hasOthers = members.raw.withUnsafeMutableBufferPointer {
            cjson_members(
                parser, &path, key == nil ? 0 : 1, names.packed, names.count, $0.baseAddress)
        }
    }

    private func withPath<Result>(
        _ key: StaticString, _ inner: cjson_key?, _ body: (UnsafePointer<cjson_key>, Int) -> Result
    ) -> Result {
        var path = (Self.raw(key), inner ?? cjson_key())
        return withUnsafePointer(to: &path) {
            $0.withMemoryRebound(to: cjson_key.self, capacity: 2) {
                body($0, inner == nil ? 1 : 2)
            }
        }
    }

    private static func raw(_ key: StaticString) -> cjson_key {
        precondition(key.hasPointerRepresentation, "a key is a string literal of two bytes or more")
        return cjson_key(
            bytes: UnsafeRawPointer(key.utf8Start).assumingMemoryBound(to: CChar.self),
            length: key.utf8CodeUnitCount)
    }
}

extension JSONReader {
    /// Distinct member names of at most 255 bytes, prepared for `find`.
    public struct Names: Sendable {
        fileprivate let packed: [UInt8]
        fileprivate let count: Int

        public init(_ names: [String]) {
            packed = names.flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) }
            count = names.count
        }
    }

    /// The result of `find`, in the order of the names. Reusing it saves an allocation.
    public struct Members {
        @usableFromInline var raw: [cjson_value] = []
        /// True if the object has an unknown or repeated member.
        public fileprivate(set) var hasOthers = false

        public init() {}

        @inlinable public subscript(index: Int) -> Value { Value(raw: raw[index]) }
    }

    /// The result of a lookup. It points into the parser, so it is valid only until the next `parse`.
    public struct Value {
        @usableFromInline let raw: cjson_value

        @inlinable init(raw: cjson_value) { self.raw = raw }

        public var kind: JSONKind { JSONKind(rawValue: raw.kind.rawValue)! }
        public var string: String? { utf8.map { String(decoding: $0, as: UTF8.self) } }
        public var int64: Int64? { raw.fits ? raw.integer : nil }
        public var bool: Bool? { raw.kind == CJSON_BOOL ? raw.flag : nil }
        public var uniqueID: UniqueID? { utf8.flatMap { UniqueID(reading: $0) } }

        /// True if the value is a string with the bytes of `key`.
        public func equals(_ key: TextKey) -> Bool {
            utf8.map { key.compare(to: UnsafeRawBufferPointer($0)) } == 0
        }

        fileprivate var utf8: UnsafeBufferPointer<UInt8>? {
            raw.kind == CJSON_STRING
                ? UnsafeBufferPointer(start: raw.bytes, count: raw.length) : nil
        }
    }
}
