import CJSON

/// Why bytes are refused as a JSON document.
public enum JSONError: String, Error, Equatable, Sendable, CustomStringConvertible {
    /// The bytes are not one JSON value (RFC 8259).
    case malformed = "not valid JSON"
    /// A string is not UTF-8, or has half of a surrogate pair.
    case badUTF8 = "not valid UTF-8"
    /// Nested deeper than the limit.
    case tooDeep = "nested too deeply"
    /// Longer than the limit.
    case tooLarge = "too long"
    /// A number is not in the format of JSON.
    case badNumber = "a number is not written as JSON has it"
    /// No memory for the document.
    case outOfMemory = "out of memory"

    /// A short text for the sender of the document.
    public var description: String { rawValue }
}

/// What a JSON document has at a path; in the order of `cjson_kind`.
public enum JSONKind: UInt32, Equatable, Sendable {
    /// Nothing: a key is absent, or its parent is not an object.
    case missing
    /// The literal `null`.
    case null
    /// `true` or `false`.
    case bool
    /// A whole number.
    case integer
    /// A number with a fraction or an exponent.
    case fraction
    /// A string.
    case string
    /// An array.
    case array
    /// An object.
    case object
}

/// Decides whether bytes are JSON and answers typed look-ups in the latest document.
///
/// ## Overview
/// One reader serves any number of documents, one after the other; look-ups read the latest one that
/// `parse` accepted. The whole document is checked before the first look-up (syntax, UTF-8, depth, size).
/// If an object has a key twice, the first one counts. Numbers may have any size: one that is too large
/// for the parser is a `fraction` near the greatest `Double`, and `text` returns it as it was sent.
///
/// ## Function
/// A path is one key, or a key and a key inside the object there. Keys are compared unescaped.
/// Each look-up walks the object, so it costs time in the object's length. Not thread-safe.
public final class JSONReader {
    private let parser: OpaquePointer
    /// The document as it came, for `text`.
    private var source: [UInt8] = []
    /// The arrays that are visited now, the outermost first.
    private var visits: [Visit] = []

    /// Makes a reader for documents of at most `maximumBytes` bytes, nested `maximumDepth` deep.
    public init(maximumBytes: Int = 1 << 20, maximumDepth: Int = 32) {
        precondition(maximumBytes > 0 && maximumDepth > 0)
        guard let parser = cjson_create(maximumBytes, maximumDepth) else {
            preconditionFailure("no memory for a JSON parser")
        }
        self.parser = parser
    }

    deinit { cjson_destroy(parser) }

    /// Takes in one document; after an error every look-up finds nothing.
    public func parse(_ bytes: [UInt8]) throws(JSONError) {
        source = []
        var status = cjson_parse(parser, bytes, bytes.count)
        if status == CJSON_BAD_NUMBER || status == CJSON_MALFORMED,
            let bounded = Self.bounded(bytes)
        {
            status = cjson_parse(parser, bounded, bounded.count)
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

    /// The same text with numbers that the parser can hold; nil if the numbers are not what is wrong.
    private static func bounded(_ bytes: [UInt8]) -> [UInt8]? {
        var scanner = JSONScanner(bytes)
        guard (try? scanner.wholeValue()) != nil, !scanner.hugeNumbers.isEmpty else { return nil }
        var bounded = bytes
        for number in scanner.hugeNumbers {
            // The replacement is never longer: the shortest of these numbers is 1e309.
            let sign = bytes[number.lowerBound] == UInt8(ascii: "-") ? "-" : ""
            let digits = Array("\(sign)1e308".utf8)
            let space = [UInt8](repeating: 0x20, count: number.count - digits.count)
            bounded.replaceSubrange(number, with: digits + space)
        }
        return bounded
    }

    // MARK: One value

    /// What the document itself is; `missing` when there is none.
    public var root: JSONKind { cjson_at(parser, nil, 0).jsonKind }

    /// The root when it is a string, as an element of an array may be; `nil` otherwise.
    public var rootString: String? { cjson_at(parser, nil, 0).string }

    /// What is at a path.
    public func kind(_ key: StaticString, _ inner: StaticString? = nil) -> JSONKind {
        value(key, inner).jsonKind
    }

    /// The string at a path, unescaped; `nil` when it is not a string.
    public func string(_ key: StaticString, _ inner: StaticString? = nil) -> String? {
        value(key, inner).string
    }

    /// The bytes of the string at a path, unescaped; `nil` when it is not a string.
    public func bytes(_ key: StaticString, _ inner: StaticString? = nil) -> [UInt8]? {
        value(key, inner).utf8.map { Array($0) }
    }

    /// The value at a path as JSON without white space; `nil` when there is none. Its numbers and strings
    /// are written as they were sent.
    public func text(_ key: StaticString, _ inner: StaticString? = nil) -> [UInt8]? {
        raw([key] + (inner.map { [$0] } ?? []))
    }

    /// The document itself in the same form.
    public var rootText: [UInt8]? { raw([]) }

    private func raw(_ path: [StaticString]) -> [UInt8]? {
        guard root != .missing else { return nil }
        for place in visits.indices {
            let outer = place == 0 ? 0 : visits[place - 1].place
            visits[place].catchUp(in: source, from: outer)
        }
        var scanner = JSONScanner(source, at: visits.last?.place ?? 0)
        var value: Range<Int>?
        for key in path {
            value = scanner.enter(key)
            if value == nil { return nil }
        }
        guard let value = value ?? (try? scanner.nextValue()) else { return nil }
        return scanner.compact(value)
    }

    /// How many members the object at a path has; 0 if it is not an object.
    public func memberCount(_ key: StaticString? = nil) -> Int {
        guard let key else { return cjson_size(parser, nil, 0) }
        return withPath(key, nil) { cjson_size(parser, $0, $1) }
    }

    /// The names in the object at a path, in order; empty if it is not an object.
    public func names(_ key: StaticString? = nil) -> [String] {
        guard root != .missing else { return [] }
        var scanner = JSONScanner(source)
        if let key, scanner.enter(key) == nil { return [] }
        return ((try? scanner.members()) ?? nil)?.map(\.name) ?? []
    }

    /// The whole number at a path; `nil` for anything else and outside 64 bits.
    public func int64(_ key: StaticString, _ inner: StaticString? = nil) -> Int64? {
        let value = value(key, inner)
        return value.fits ? value.integer : nil
    }

    /// The number at a path, whole or not; `nil` for anything else.
    public func double(_ key: StaticString, _ inner: StaticString? = nil) -> Double? {
        let value = value(key, inner)
        return value.kind == CJSON_INTEGER || value.kind == CJSON_FRACTION ? value.number : nil
    }

    /// The truth value at a path; `nil` for anything else.
    public func bool(_ key: StaticString, _ inner: StaticString? = nil) -> Bool? {
        let value = value(key, inner)
        return value.kind == CJSON_BOOL ? value.flag : nil
    }

    // MARK: Arrays

    /// Calls `body` for each element of the array at a path, which is the root of every look-up
    /// meanwhile; stops when `body` returns false. False when there is no array.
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
                withPath(key, inner) {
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

    /// An array that is being visited. The position of an element in the source is found only when its
    /// text is requested.
    private struct Visit {
        let path: [StaticString]
        /// The element that is visited.
        var index = -1
        /// The element that begins at `place`.
        private var found = -1
        private(set) var place = 0

        init(path: [StaticString]) { self.path = path }

        mutating func catchUp(in source: [UInt8], from outer: Int) {
            guard found < index else { return }
            var scanner = JSONScanner(source, at: found < 0 ? outer : place)
            if found < 0 { for key in path { _ = scanner.enter(key) } }
            while found < index {
                if found >= 0 { _ = try? scanner.nextValue() }
                _ = try? scanner.nextElement(isFirst: found < 0)
                found += 1
            }
            place = scanner.place
        }
    }

    /// How many elements the array at a path has; `nil` when it is not an array.
    public func count(_ key: StaticString, _ inner: StaticString? = nil) -> Int? {
        var count = 0
        let isArray = forEach(key, inner) {
            count += 1
            return true
        }
        return isArray ? count : nil
    }

    /// The strings of the array at a path, up to `limit`; `nil` when it is not an array, holds
    /// anything but strings or holds more.
    public func strings(
        _ key: StaticString, _ inner: StaticString? = nil, limit: Int = 1024
    ) -> [String]? {
        let strings = map(key, inner) { rootString }
        return strings?.count ?? 0 <= limit ? strings : nil
    }

    /// What `body` makes of each element of the array at a path, as in `forEach`; `nil` when there is
    /// no array, or `body` returns nil for an element.
    public func map<Value>(
        _ key: StaticString, _ inner: StaticString? = nil, _ body: () -> Value?
    ) -> [Value]? {
        var values: [Value] = []
        var isGood = true
        let isArray = forEach(key, inner) {
            if let value = body() { values.append(value) } else { isGood = false }
            return isGood
        }
        return isArray && isGood ? values : nil
    }

    // MARK: Paths

    private func value(_ key: StaticString, _ inner: StaticString?) -> cjson_value {
        withPath(key, inner) { cjson_at(parser, $0, $1) }
    }

    @inline(__always)
    private func withPath<Value>(
        _ key: StaticString, _ inner: StaticString?,
        _ body: (UnsafePointer<cjson_key>, Int) -> Value
    ) -> Value {
        var path = (Self.raw(key), inner.map(Self.raw) ?? cjson_key())
        return withUnsafePointer(to: &path) {
            $0.withMemoryRebound(to: cjson_key.self, capacity: 2) {
                body($0, inner == nil ? 1 : 2)
            }
        }
    }

    @inline(__always)
    private static func raw(_ key: StaticString) -> cjson_key {
        precondition(key.hasPointerRepresentation, "a key is a string literal of two bytes or more")
        return cjson_key(
            bytes: UnsafeRawPointer(key.utf8Start).assumingMemoryBound(to: CChar.self),
            length: key.utf8CodeUnitCount)
    }
}

extension cjson_value {
    fileprivate var jsonKind: JSONKind { JSONKind(rawValue: kind.rawValue)! }

    /// The string, in the parser's own memory; `nil` if it is not a string.
    fileprivate var utf8: UnsafeBufferPointer<UInt8>? {
        kind == CJSON_STRING ? UnsafeBufferPointer(start: bytes, count: length) : nil
    }

    fileprivate var string: String? { utf8.map { String(decoding: $0, as: UTF8.self) } }
}
