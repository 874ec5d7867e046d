/// Asks a member for copies of damaged blocks.
///
/// Members evict an open block at different lengths, so they may store the same messages under
/// different names. The request therefore says where in the state each block belongs.
public struct RepairRequest: Wire {
    let id: UInt64
    package let blocks: [BlockReference]

    static let maxCount = 256

    public func write(to writer: inout ByteWriter) { writer.write(fields: id, blocks) }
}

extension RepairRequest {
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(id: try reader.read(), blocks: try reader.values(limit: Self.maxCount))
    }
}

/// Answers a `RepairRequest`. For a block that is in neither list, the sender's state is older or
/// newer, so it may still have the content.
public struct RepairReply: Wire {
    /// A requested block whose content the sender cannot read either.
    struct Lack: Wire {
        let name: BlockName
        /// The number after the last message of the sender's own copy; 0 for jobs.
        let end: UInt64

        func write(to writer: inout ByteWriter) { writer.write(fields: name, end) }
    }

    let id: UInt64
    package var copies: [DataBlock] = []
    var lacks: [Lack] = []

    public func write(to writer: inout ByteWriter) { writer.write(fields: id, copies, lacks) }
}

extension RepairReply {
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            id: try reader.read(), copies: try reader.values(limit: RepairRequest.maxCount),
            lacks: try reader.values(limit: RepairRequest.maxCount))
    }
}

extension RepairReply.Lack {
    init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(name: try reader.read(), end: try reader.read())
    }
}
