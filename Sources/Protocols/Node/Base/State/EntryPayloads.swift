/// The payload of a `clusterVersion` entry.
public struct ClusterVersionPayload {
    /// A version that all members support.
    public var clusterVersion: UInt32
}

extension ClusterVersionPayload: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(kind: 1, clusterVersion) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == 1 else { throw .malformed }
        self.init(clusterVersion: try reader.read())
    }
}

/// The payload of a `checkpoint` entry: the digest of the leader's state at an earlier entry.
public struct CheckpointPayload {
    /// The earlier entry.
    public var index: LogIndex
    /// The leader's rolling digest when it had applied that entry.
    public var digest: UInt64
}

extension CheckpointPayload: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(kind: 1, index)
        writer.write(fixed64: digest)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == 1 else { throw .malformed }
        self.init(index: LogIndex(try reader.number()), digest: try reader.fixed64())
    }
}
