/// Writes one JSON document to a byte array.
///
/// The writer adds the commas. The caller must match each `begin` with an `end`, and write a key before
/// each value of an object.
///
/// Foundation's coders would allocate an object per field. Output has few fixed forms, so it is
/// appended by hand, and tests parse each form. Input can be anything, so simdjson parses it
/// (`JSONReader`).
public struct JSONWriter: Sendable {
    /// The output so far.
    public private(set) var bytes: [UInt8] = []
    private var needsComma = false

    public init() { bytes.reserveCapacity(256) }

    /// Returns one object with the members that `body` writes.
    public static func object(_ body: (inout JSONWriter) -> Void) -> [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        body(&writer)
        writer.endObject()
        return writer.bytes
    }

    public mutating func beginObject() { open(UInt8(ascii: "{")) }
    public mutating func endObject() { close(UInt8(ascii: "}")) }
    public mutating func beginArray() { open(UInt8(ascii: "[")) }
    public mutating func endArray() { close(UInt8(ascii: "]")) }

    /// Writes the key of the next value. The key must not need escaping.
    public mutating func key(_ key: StaticString) {
        key.withUTF8Buffer { bytes.appendKey(UnsafeRawBufferPointer($0), afterComma: needsComma) }
        needsComma = false
    }

    /// Writes the key of the next value, escaping it as needed.
    public mutating func key(_ key: String) {
        value(key)
        bytes.append(UInt8(ascii: ":"))
        needsComma = false
    }

    public mutating func value(_ value: some JSONValue) {
        separate()
        value.appendJSON(to: &bytes)
    }

    public mutating func null() { value(String?.none) }

    /// Writes a value that is already encoded as JSON.
    public mutating func raw(_ json: [UInt8]) {
        separate()
        bytes.append(bytes: json)
    }

    public mutating func field(_ key: StaticString, _ value: some JSONValue) {
        self.key(key)
        self.value(value)
    }

    /// Writes a key and an array with an object for each item, whose fields `body` writes.
    public mutating func field<Item>(
        _ key: StaticString, objects items: [Item], _ body: (inout JSONWriter, Item) -> Void
    ) {
        self.key(key)
        beginArray()
        for item in items {
            beginObject()
            body(&self, item)
            endObject()
        }
        endArray()
    }

    private mutating func open(_ bracket: UInt8) {
        separate()
        bytes.append(bracket)
        needsComma = false
    }

    private mutating func close(_ bracket: UInt8) {
        bytes.append(bracket)
        needsComma = true
    }

    private mutating func separate() {
        if needsComma { bytes.append(UInt8(ascii: ",")) }
        needsComma = true
    }
}
