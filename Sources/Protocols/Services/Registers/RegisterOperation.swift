/// A command to one register.
public enum RegisterOperation: Wire {
    /// Replaces the value.
    case set(value: [UInt8])
    /// Replaces the value if the version is the expected one; version 0 means absent.
    case compareAndSet(expectedVersion: UInt64, value: [UInt8])

    var value: [UInt8] {
        switch self {
        case .set(let value), .compareAndSet(_, let value): value
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .set(let value): writer.write(kind: 0, value)
        case .compareAndSet(let version, let value): writer.write(kind: 1, version, value)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .set(value: try reader.read())
        case 1: self = .compareAndSet(expectedVersion: try reader.read(), value: try reader.read())
        default: throw .malformed
        }
    }
}

/// A register's content: its value and version.
public struct RegisterValue: Wire {
    /// The value last written; empty before the first write.
    public var value: [UInt8]
    /// Grows with each write; 0 if the register was never written.
    public var version: UInt64

    /// The defaults describe a register that was never written.
    public init(value: [UInt8] = [], version: UInt64 = 0) {
        self.value = value
        self.version = version
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: version, value) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        version = try reader.read()
        value = try reader.read()
    }
}

/// The result of a command or a query.
public enum RegisterAnswer: Wire {
    case value(RegisterValue)
    /// The register was written and has this version.
    case written(version: UInt64)
    /// The register was not written, because its version differs from the expected one. Carries its
    /// current content.
    case mismatch(RegisterValue)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .value(let content): writer.write(kind: 0, content)
        case .written(let version): writer.write(kind: 1, version)
        case .mismatch(let content): writer.write(kind: 2, content)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .value(try reader.read())
        case 1: self = .written(version: try reader.read())
        case 2: self = .mismatch(try reader.read())
        default: throw .malformed
        }
    }
}
