/// A command to one register.
public enum RegisterOperation: Wire {
    /// Replaces the value.
    case set(value: [UInt8])
    /// Replaces the value if the version is the expected one; version 0 means absent.
    case compareAndSet(expectedVersion: UInt64, value: [UInt8])
    /// Deletes the register; with `ifVersion`, only if it has that version.
    case remove(ifVersion: UInt64?)

    /// The version that the register must have.
    var expected: UInt64? {
        switch self {
        case .set: nil
        case .compareAndSet(let version, _): version
        case .remove(let version): version
        }
    }

    /// Nil for a removal.
    var value: [UInt8]? {
        switch self {
        case .set(let value), .compareAndSet(_, let value): value
        case .remove: nil
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .set(let value): writer.write(kind: 0, value)
        case .compareAndSet(let version, let value): writer.write(kind: 1, version, value)
        case .remove(let version): writer.write(kind: 2, version)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .set(value: try reader.read())
        case 1: self = .compareAndSet(expectedVersion: try reader.read(), value: try reader.read())
        case 2: self = .remove(ifVersion: try reader.read())
        default: throw .malformed
        }
    }
}

/// A query about registers.
public enum RegisterQuery: Wire {
    case value
    /// The registers whose names begin with the query's key.
    case list(KeyListing)

    public func write(to writer: inout ByteWriter) {
        if case .list(let listing) = self { writer.write(kind: 1, listing) }
    }

    /// `value` has no bytes.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = .value
        guard !reader.isAtEnd else { return }
        guard try reader.byte() == 1 else { throw .malformed }
        self = .list(try reader.read())
    }
}

/// An entry in a list of registers.
public struct NamedRegister: Wire {
    public var key: String
    public var content: RegisterValue

    public init(_ key: String, _ content: RegisterValue) {
        self.key = key
        self.content = content
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: key, content) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        key = try reader.read()
        content = try reader.read()
    }
}

/// A register's content: its value and version.
public struct RegisterValue: Wire {
    /// The value last written; empty if the register does not exist.
    public var value: [UInt8]
    /// Grows with each write; 0 if the register does not exist.
    public var version: UInt64

    /// The defaults describe a register that does not exist.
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
    case removed
    /// There was no register to remove.
    case absent
    /// Registers in order. `next` is the first that did not fit.
    case list([NamedRegister], next: String?)
    /// A watched prefix has more registers than one page.
    case tooManyKeys

    /// What a client sends back to wait for a change: a register's version, or a digest of a list.
    public var index: UInt64? {
        switch self {
        case .value(let content): content.version
        case .list(let registers, nil): registers.watchIndex { ($0.key, $0.content.version) }
        default: nil
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .value(let content): writer.write(kind: 0, content)
        case .written(let version): writer.write(kind: 1, version)
        case .mismatch(let content): writer.write(kind: 2, content)
        case .removed: writer.write(byte: 3)
        case .absent: writer.write(byte: 4)
        case .list(let registers, let next): writer.write(kind: 5, registers, next)
        case .tooManyKeys: writer.write(byte: 6)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .value(try reader.read())
        case 1: self = .written(version: try reader.read())
        case 2: self = .mismatch(try reader.read())
        case 3: self = .removed
        case 4: self = .absent
        case 5: self = .list(try reader.read(), next: try reader.read())
        case 6: self = .tooManyKeys
        default: throw .malformed
        }
    }
}
