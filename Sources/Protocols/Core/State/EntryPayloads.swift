/// The content of a `clusterVersion` entry.
public struct ClusterVersionPayload {
    /// The version that all members speak.
    public var clusterVersion: UInt32
}

extension ClusterVersionPayload: Wire {
    /// Writes the form and the version.
    public func write(to writer: inout ByteWriter) { writer.write(kind: 1, clusterVersion) }

    /// Reads a content.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == 1 else { throw .malformed }
        self.init(clusterVersion: try reader.read())
    }
}

/// The content of a `checkpoint` entry: what the leader's state was at an earlier entry.
public struct CheckpointPayload {
    /// The earlier entry.
    public var index: LogIndex
    /// The leader's rolling digest when it had applied that entry.
    public var digest: UInt64
}

extension CheckpointPayload: Wire {
    /// Writes the form and both fields.
    public func write(to writer: inout ByteWriter) {
        writer.write(kind: 1, index)
        writer.write(fixed64: digest)
    }

    /// Reads a content.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == 1 else { throw .malformed }
        self.init(index: LogIndex(try reader.number()), digest: try reader.fixed64())
    }
}
