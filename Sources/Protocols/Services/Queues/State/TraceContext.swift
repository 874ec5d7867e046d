/// The position of a job's sender in a distributed trace (W3C Trace Context).
///
/// A retry or a duplicate with another trace is the same job, and keeps the first trace. The trace
/// of a batch or bulk applies to the sends that have none in their own headers.
public struct TraceContext: Wire {
    /// The trace ID, the parent ID and the flags, followed by `state`. In this form, a job without
    /// a trace pays for one pointer.
    private var bytes: [UInt8]

    /// The length of `tracestate` that the specification asks every system to pass on.
    public static let maxStateBytes = 512
    private static let parentBytes = 25
    /// Where the trace ID, the parent ID and the flags are in `bytes`.
    private static let parts = [0..<16, 16..<24, 24..<25]
    private static let dash = UInt8(ascii: "-")
    private static let digits = Array("0123456789abcdef".utf8)

    /// Parses `traceparent`; nil if it is malformed. Of a later version, the fields of version 00
    /// are kept.
    public init?(parent: String) {
        var rest = Array(parent.utf8.prefix(56))[...]
        func byte() -> UInt8? {
            guard let high = rest.popFirst().flatMap(Self.digits.firstIndex),
                let low = rest.popFirst().flatMap(Self.digits.firstIndex)
            else { return nil }
            return UInt8(high << 4 | low)
        }
        guard let version = byte(), version != 0xFF else { return nil }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.parentBytes)
        for part in Self.parts {
            guard rest.popFirst() == Self.dash else { return nil }
            for _ in part {
                guard let byte = byte() else { return nil }
                bytes.append(byte)
            }
        }
        guard rest.isEmpty || version > 0 && rest.first == Self.dash, Self.isValid(bytes)
        else { return nil }
        self.bytes = bytes
    }

    /// The value of `traceparent`, in version 00.
    public var parent: String {
        var text = Array("00".utf8)
        text.reserveCapacity(55)
        for part in Self.parts {
            text.append(Self.dash)
            for byte in bytes[part] {
                text.append(Self.digits[Int(byte >> 4)])
                text.append(Self.digits[Int(byte & 15)])
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// The value of `tracestate`, or empty. A new value passes through `storable(state:)`.
    public var state: String {
        get { String(decoding: bytes[Self.parentBytes...], as: UTF8.self) }
        set {
            bytes.replaceSubrange(Self.parentBytes..., with: Self.storable(state: newValue).utf8)
        }
    }

    var byteCount: Int { bytes.count }

    /// What a job keeps of `tracestate`: nothing unless it is printable ASCII. If it is too long,
    /// it loses its entries of more than 128 bytes, and then those at its end.
    public static func storable(state: String) -> String {
        guard state.utf8.allSatisfy(isPrintable) else { return "" }
        guard state.utf8.count > maxStateBytes else { return state }
        var kept: [UInt8] = []
        for entry in state.utf8.split(separator: UInt8(ascii: ",")) where entry.count <= 128 {
            guard kept.count + entry.count <= maxStateBytes else { break }
            kept += entry
            kept.append(UInt8(ascii: ","))
        }
        return String(decoding: kept.dropLast(), as: UTF8.self)
    }

    public func write(to writer: inout ByteWriter) { writer.write(bytes) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        bytes = try reader.byteString()
        guard Self.isValid(bytes) else { throw .malformed }
    }

    private static func isValid(_ bytes: [UInt8]) -> Bool {
        (0...maxStateBytes).contains(bytes.count - parentBytes)
            && parts.dropLast().allSatisfy { bytes[$0].contains { $0 != 0 } }
            && bytes[parentBytes...].allSatisfy(isPrintable)
    }

    private static func isPrintable(_ byte: UInt8) -> Bool {
        (0x20...0x7E).contains(byte) || byte == UInt8(ascii: "\t")
    }
}

/// Precedes the trace in a stored job and in a delivery, like `addedFieldsMarker`.
let traceMarker: UInt8 = 0x41
