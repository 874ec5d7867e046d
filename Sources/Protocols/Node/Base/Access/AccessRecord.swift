/// Whether the cluster is closed, as part of its data. A node without `ACCESS` follows it.
///
/// ```
/// node1 starts with ACCESS=closed    closed
/// node2 starts without ACCESS        closed, and so is node2
/// node3 starts with ACCESS=open      closed; node3 is open, and asks to reopen
/// node1 and node2 do so too          no longer closed
/// ```
///
/// One voter closes the cluster, but it takes all voters to reopen it. So neither a lost setting nor
/// a stray one opens another node.
///
/// A node without `ACCESS` disconnects its clients when it learns that the cluster is closed, and
/// exits if it has no `CLUSTER_KEY`. Until it has caught up after a start, it cannot know its mode,
/// so it answers 503 to the addresses and pages that an open node would refuse.
package struct AccessRecord: Equatable, Sendable {
    package private(set) var isClosed = false
    /// The nodes that run with `open` or `watch` while the cluster is closed, ascending.
    package private(set) var reopeners: [NodeID] = []

    package init() {}

    /// The mode of a node without `ACCESS`.
    package var mode: AccessMode { isClosed ? .closed : .open }

    /// The record of a cluster that is restored from a backup, and so has other members.
    var restored: AccessRecord {
        var record = AccessRecord()
        record.isClosed = isClosed
        return record
    }

    /// The record after a node has reported its setting, which is nil without `ACCESS`.
    package func recording(_ setting: AccessMode?, of node: NodeID, voters: [NodeID])
        -> AccessRecord
    {
        // A closed learner and open voters would undo each other's reports forever.
        guard voters.contains(node) else { return self }
        var next = self
        next.reopeners.removeAll { $0 == node || !voters.contains($0) }
        switch setting {
        case .closed?: next.isClosed = true
        case .open? where isClosed, .watch? where isClosed:
            next.reopeners = (next.reopeners + [node]).sorted()
            if voters.allSatisfy(next.reopeners.contains) { return AccessRecord() }
        case .open?, .watch?, nil: break
        }
        return next
    }
}

/// A snapshot has the record only if it is closed.
extension AccessRecord: Wire {
    package func write(to writer: inout ByteWriter) { writer.write(fields: reopeners) }

    package init(from reader: inout ByteReader) throws(DecodeError) {
        isClosed = true
        reopeners = try reader.ascending(limit: MembershipPayload.memberLimit)
    }
}

extension ReplicatedState {
    package var accessRecord: AccessRecord {
        services.state(of: Members.self)?.access ?? AccessRecord()
    }
}

extension NodeBase {
    /// Reports this node's setting, if that would change the record.
    package mutating func reportAccess() {
        guard session != nil, state.effectiveVersion.supports(.accessRecord) else { return }
        if let request = maintenance.accessReport, requests.commands.contains(request) { return }
        let setting = configuration.followsAccessRecord ? nil : configuration.access
        let record = state.accessRecord
        guard record.recording(setting, of: configuration.id, voters: members) != record else {
            return
        }
        maintenance.accessReport = submit(
            .service(.member(configuration.id, .recordAccess(setting))))
    }
}
