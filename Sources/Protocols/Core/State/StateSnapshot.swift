/// Encodes a copy of the state incrementally, while the live state continues to change.
///
/// The copy shares all blocks with the live state, so that holding it costs little: the first write
/// to a block copies that one block.
package struct StateEncoder: Sendable {
    /// The last entry that the snapshot includes.
    let point: SnapshotPoint
    private var writer = SnapshotWriter()
    // What is still to be written.
    private var sessions: OrderedMap<SessionID, Session>.Iterator
    private var services: ServiceTable.Parts

    init(_ state: ReplicatedState) {
        point = state.applied
        sessions = state.sessions.table.makeIterator()
        services = state.services.makeParts(version: state.effectiveVersion)
        state.encodeHeader(into: &writer)
    }

    /// About how much is written so far, in bytes.
    package var work: Int { writer.work }

    /// Encodes about `work` bytes. Returns true when everything is written.
    mutating func encode(for work: Int) -> Bool {
        let end = work < .max - writer.work ? writer.work + work : .max
        while writer.work < end {
            if let (id, session) = sessions.next() {
                session.encode(id, into: &writer)
            } else if !services.writeNext(to: &writer) {
                // Service number 0 marks the end.
                writer.item { $0.write(byte: 0) }
                return true
            }
        }
        return false
    }

    /// The chunks, once everything is written.
    consuming func finish() -> [[UInt8]] { writer.finish() }
}

/// Restores the state from a snapshot incrementally. Throws on anything that `StateEncoder` does
/// not write.
package struct StateDecoder: Sendable {
    /// What was restored so far.
    package private(set) var state: ReplicatedState
    private var reader: SnapshotReader
    /// The number of sessions left to read.
    private var sessions: Int
    /// The service whose parts are being read; 0 between services.
    private var service: UInt8 = 0

    package init(_ chunks: [[UInt8]], into empty: ReplicatedState) throws(DecodeError) {
        state = empty
        reader = try SnapshotReader(chunks)
        try state.readHeader(from: &reader)
        sessions = try reader.count()
    }

    /// About how much is read so far, in bytes.
    package var work: Int { reader.work }

    /// Decodes about `work` bytes. Returns true when everything is read.
    package mutating func decode(for work: Int) throws(DecodeError) -> Bool {
        let end = work < .max - reader.work ? reader.work + work : .max
        while reader.work < end {
            if sessions > 0 {
                sessions -= 1
                try state.sessions.read(from: &reader, stamp: state.stamp)
            } else if service == 0 {
                service = try reader.stream.byte()
                guard service > 0 else {
                    try state.sessions.checkNodes()
                    try reader.finish()
                    return true
                }
            } else {
                let kind = try reader.stream.byte()
                guard kind > 0 else {
                    service = 0
                    continue
                }
                try state.services.restore(kind, of: service, from: &reader, at: state.stamp)
            }
        }
        return false
    }
}

extension StateEncoder: Equatable {
    /// The point determines the state, so comparing point and progress is enough.
    package static func == (a: StateEncoder, b: StateEncoder) -> Bool {
        a.point == b.point && a.work == b.work
    }
}

extension StateDecoder: Equatable {
    package static func == (a: StateDecoder, b: StateDecoder) -> Bool {
        a.state.applied == b.state.applied && a.work == b.work
    }
}

extension ReplicatedState {
    /// The whole state in chunks of at most `Snapshot.maximumChunk` bytes.
    ///
    /// Equal states give equal bytes. Large blocks of histories and services are separate chunks
    /// that share memory with the state. Everything else is copied, and comes first.
    public func snapshotChunks() -> [[UInt8]] {
        var encoder = StateEncoder(self)
        _ = encoder.encode(for: .max)
        return encoder.finish()
    }

    /// Writes the small fields and the number of sessions.
    fileprivate func encodeHeader(into writer: inout SnapshotWriter) {
        writer.item { stream in
            stream.write(byte: SnapshotReader.formatVersion)
            stream.write(fixed64: 0)  // the stream's length, known at its end
            stream.write(fields: stamp, applied)
            stream.write(fields: clusterVersion, founders)
            if effectiveVersion >= Members.since { stream.write(fields: members, learners) }
            stream.write(epoch)
            stream.write(fixed64: rollingDigest)
            stream.write(count: checkpoints.count)
            for checkpoint in checkpoints {
                stream.write(checkpoint.index.rawValue)
                stream.write(fixed64: checkpoint.digest)
            }
        }
        sessions.encodeNodes(into: &writer)
        writer.item { $0.write(count: sessions.table.count) }
    }

    fileprivate mutating func readHeader(from reader: inout SnapshotReader) throws(DecodeError) {
        stamp = ClusterTime(nanoseconds: try reader.stream.signed())
        applied = SnapshotPoint(
            index: LogIndex(try reader.stream.number()), term: Term(try reader.stream.number()))
        guard stamp >= .zero, applied.index.rawValue < .max else { throw .malformed }
        clusterVersion = try reader.stream.read()
        guard clusterVersion <= newestVersion else { throw .malformed }
        founders = try reader.stream.ascending(limit: MembershipPayload.memberLimit)
        members = founders
        if effectiveVersion >= Members.since {
            members = try reader.stream.ascending(limit: MembershipPayload.memberLimit)
            learners = try reader.stream.ascending(limit: MembershipPayload.memberLimit)
        }
        epoch = try reader.stream.number()
        rollingDigest = try reader.stream.fixed64()
        for _ in 0..<(try reader.stream.count(limit: ReplicatedState.checkpointLimit)) {
            let index = LogIndex(try reader.stream.number())
            let last = checkpoints.last?.index ?? .zero
            guard index > last, index <= applied.index else { throw .malformed }
            checkpoints.append(
                CheckpointPayload(index: index, digest: try reader.stream.fixed64()))
        }
        try sessions.readNodes(from: &reader)
    }
}
