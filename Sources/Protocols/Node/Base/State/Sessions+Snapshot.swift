// The snapshot format of sessions. The nodes' records and the tickets come first, and then the sessions
// in ascending order of their IDs.
extension Sessions {
    func encodeNodes(into writer: inout SnapshotWriter) {
        writer.item { stream in
            stream.write(count: nodes.count)
            for (node, record) in nodes {
                stream.write(
                    fields: node, record.incarnation, record.boot, record.session ?? SessionID(0))
            }
        }
        tickets.encode(into: &writer)
    }

    mutating func readNodes(from reader: inout SnapshotReader) throws(DecodeError) {
        for _ in 0..<(try reader.count()) {
            let node: NodeID = try reader.stream.read()
            if let last = nodes.keys.last, last >= node { throw .malformed }
            var record = NodeRecord(
                incarnation: try reader.stream.read(), boot: try reader.stream.read(),
                session: try SessionID(from: &reader.stream))
            if record.session == SessionID(0) { record.session = nil }
            insert(record, for: node)
        }
        tickets = try Tickets(reading: &reader)
    }

    /// Reads the next session. `readNodes` must have run first.
    mutating func read(from reader: inout SnapshotReader, stamp: ClusterTime) throws(DecodeError) {
        let id = SessionID(try reader.stream.number())
        if let last = table.last, last.key >= id { throw .malformed }
        insert(try readSession(id, from: &reader, stamp: stamp), as: id)
    }

    /// Throws if a node's record refers to a session that is missing.
    func checkNodes() throws(DecodeError) {
        for (node, record) in nodes {
            guard let id = record.session else { continue }
            guard table[id]?.node == node else { throw .malformed }
        }
    }

    private func readSession(
        _ id: SessionID, from reader: inout SnapshotReader, stamp: ClusterTime
    ) throws(DecodeError) -> Session {
        let owner = try reader.stream.number()
        var node: NodeID?
        let caller = owner == Session.callerMarker ? TextKey(try reader.stream.string()) : nil
        if owner > 0, caller == nil {
            guard owner - 1 <= UInt64(UInt32.max) else { throw .malformed }
            let owner = NodeID(UInt32(owner - 1))
            guard nodes[owner]?.session == id else { throw .malformed }
            node = owner
        }
        let lastActive: ClusterTime = try reader.stream.read()
        guard lastActive >= .zero, lastActive <= stamp else { throw .malformed }
        var session = Session(node: node, lastActive: lastActive, owner: caller)
        session.acknowledgedBelow = try reader.stream.number()
        guard session.acknowledgedBelow > 0 else { throw .malformed }
        var previous = session.acknowledgedBelow - 1
        for _ in 0..<(try reader.count()) {
            let sequence = try reader.stream.number()
            guard sequence > previous else { throw .malformed }
            _ = session.outcomes.insert(.plain(try reader.stream.read()), at: sequence)
            previous = sequence
        }
        return session
    }
}

extension Session {
    /// Takes the place of the node to signal that a caller follows.
    fileprivate static let callerMarker: UInt64 = 1 << 33

    func encode(_ id: SessionID, into writer: inout SnapshotWriter) {
        writer.item { stream in
            if let owner {
                stream.write(fields: id, Self.callerMarker, owner.text)
            } else {
                stream.write(fields: id, node.map { UInt64($0.rawValue) + 1 } ?? 0)
            }
            stream.write(fields: lastActive, acknowledgedBelow, UInt64(outcomes.count))
        }
        outcomes.encode(into: &writer)
    }
}
