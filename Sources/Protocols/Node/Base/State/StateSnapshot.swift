/// What follows the header of a snapshot.
private struct StateParts: SnapshotParts {
    var sessions: OrderedMap<SessionID, Session>.Iterator
    var services: ServiceTable.Parts

    mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
        if let (id, session) = sessions.next() {
            session.encode(id, into: &writer)
        } else if !services.writeNext(to: &writer) {
            // Service number 0 marks the end.
            writer.item { $0.write(byte: 0) }
            return false
        }
        return true
    }
}

/// Restores the state from a snapshot incrementally. Throws on anything that `StateEncoder` does
/// not write.
///
/// It reads the stream through a window, and frees the chunks behind it as the state grows. A part
/// of a service does not state its length, so it may turn out to extend beyond the window. The
/// decoder then returns to the start of the window, and tries again with a larger one.
package struct StateDecoder: Sendable {
    /// Everything that decoding changes.
    private struct Position: Sendable {
        var state: ReplicatedState
        var reader: SnapshotReader
        /// The number of sessions left to read; nil before the header.
        var sessions: Int?
        /// The service whose parts are being read; 0 between services.
        var service: UInt8 = 0
    }

    private var position: Position
    /// The position at the start of the window, unless that extends to the end of the stream.
    private var windowStart: [Position] = []
    /// The number of chunks by which the window advances.
    private let window: Int

    package init(_ chunks: [[UInt8]], into empty: ReplicatedState) throws(DecodeError) {
        var chunks = chunks
        try self.init(taking: &chunks, into: empty)
    }

    /// Reads the header, and leaves `chunks` empty.
    package init(
        taking chunks: inout [[UInt8]], into empty: ReplicatedState, window: Int = 32
    ) throws(DecodeError) {
        self.window = window
        position = Position(
            state: empty, reader: try SnapshotReader(taking: &chunks, window: window))
        advanceWindow(by: 0)
        while position.sessions == nil { _ = try decodePart() }
    }

    /// What was restored so far.
    package var state: ReplicatedState { _read { yield position.state } }

    /// About how much is read so far, in bytes.
    package var work: Int { position.reader.work }

    /// Decodes about `work` bytes. Returns true when everything is read.
    package mutating func decode(for work: Int) throws(DecodeError) -> Bool {
        let end = work < .max - self.work ? self.work + work : .max
        while position.reader.work < end {
            // A quarter of a window is enough for all but unusual parts.
            if !windowStart.isEmpty,
                position.reader.stream.remaining < window * maximumSnapshotChunk / 4
            {
                advanceWindow(by: window)
            }
            if try decodePart() { return true }
        }
        return false
    }

    private mutating func advanceWindow(by count: Int) {
        windowStart = []
        if count > 0 { position.reader.advanceWindow(by: count) }
        if position.reader.unreadBytes > 0 { windowStart = [position] }
    }

    private mutating func decodePart() throws(DecodeError) -> Bool {
        do {
            return try Self.decodePart(at: &position)
        } catch {
            guard let start = windowStart.popLast() else { throw error }
            position = start
            advanceWindow(by: position.reader.stream.remaining / maximumSnapshotChunk + 1)
            return false
        }
    }

    private static func decodePart(at position: inout Position) throws(DecodeError) -> Bool {
        guard let sessions = position.sessions else {
            try position.state.readHeader(from: &position.reader)
            position.sessions = try position.reader.count()
            return false
        }
        let stamp = position.state.stamp
        if sessions > 0 {
            position.sessions = sessions - 1
            try position.state.sessions.read(from: &position.reader, stamp: stamp)
        } else if position.service == 0 {
            position.service = try position.reader.stream.byte()
            guard position.service > 0 else {
                try position.state.sessions.checkNodes()
                try position.reader.finish()
                position.state.hideEndedItems()
                return true
            }
        } else if case let kind = try position.reader.stream.byte(), kind > 0 {
            try position.state.services.restore(
                kind, of: position.service, from: &position.reader, at: stamp)
        } else {
            position.service = 0
        }
        return false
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
    /// that share memory with the state. Everything else is copied, and comes first. Blocks that a
    /// node has written to its packs are only named.
    public func snapshotChunks() -> [[UInt8]] {
        var encoder = makeEncoder()
        _ = encoder.encode(for: .max)
        return encoder.finish()
    }

    package func makeEncoder() -> StateEncoder {
        let parts = StateParts(
            sessions: sessions.table.makeIterator(),
            services: services.makeParts(version: effectiveVersion))
        return StateEncoder(at: applied, parts) { encodeHeader(into: &$0) }
    }

    /// Writes the small fields and the number of sessions.
    fileprivate func encodeHeader(into writer: inout SnapshotWriter) {
        writer.item { stream in
            stream.write(byte: SnapshotReader.formatVersion)
            stream.write(fixed64: 0)  // the stream's length, known at its end
            stream.write(fields: stamp, applied, clusterVersion, founders)
            if snapshotListsMembers {
                stream.write(fields: members, learners)
            }
            stream.write(fields: numbering)
            writeDowntime(to: &stream)
            stream.write(fixed64: rollingDigest)
            stream.write(count: checkpoints.count)
            for checkpoint in checkpoints {
                stream.write(checkpoint.index.rawValue)
                stream.write(fixed64: checkpoint.digest)
            }
        }
        sessions.encodeNodes(into: &writer)
        if snapshotListsClosingSessions { writer.item { $0.write(fields: sessions.closing) } }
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
        if snapshotListsMembers {
            members = try reader.stream.ascending(limit: MembershipPayload.memberLimit)
            learners = try reader.stream.ascending(limit: MembershipPayload.memberLimit)
        }
        numbering = try reader.stream.read()
        guard numbering.isPlain || clusterVersion.supports(.clockNumbering) else {
            throw .malformed
        }
        try readDowntime(from: &reader.stream)
        rollingDigest = try reader.stream.fixed64()
        for _ in 0..<(try reader.stream.count(limit: ReplicatedState.checkpointLimit)) {
            let index = LogIndex(try reader.stream.number())
            let last = checkpoints.last?.index ?? .zero
            guard index > last, index <= applied.index else { throw .malformed }
            checkpoints.append(CheckpointPayload(index: index, digest: try reader.stream.fixed64()))
        }
        try sessions.readNodes(from: &reader)
        if snapshotListsClosingSessions { sessions.closing = try reader.stream.read() }
    }
}
