/// Why a cluster cannot begin from restored directories yet.
public enum FoundingObstacle: Equatable, Sendable {
    /// These peers already belong to a cluster.
    case existingCluster([NodeID])
    /// This peer was restored differently.
    case otherState(NodeID, theirs: RestoredState, own: RestoredState)
    /// These founders have empty directories.
    case emptyFounders([NodeID])
    /// These founders have not sent a hello.
    case silentFounders([NodeID])
    /// These peers are no founders, and have not sent a hello. They may belong to a live cluster.
    case silentPeers([NodeID])
    /// This node's directory is empty, so it joins only after these peers have founded their cluster.
    case restoredPeers([NodeID])
    /// No founder's clock shows a time from which the numbers could continue.
    case wrongClock
}

extension FoundingObstacle: Writable {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .existingCluster(let peers): writer.write(kind: 0, peers)
        case .otherState(let peer, let theirs, let own): writer.write(kind: 1, peer, theirs, own)
        case .emptyFounders(let peers): writer.write(kind: 2, peers)
        case .silentFounders(let peers): writer.write(kind: 3, peers)
        case .silentPeers(let peers): writer.write(kind: 4, peers)
        case .restoredPeers(let peers): writer.write(kind: 5, peers)
        case .wrongClock: writer.write(byte: 6)
        }
    }
}

/// What a node remembers until its restored cluster has numbers.
struct Founding: Equatable, Sendable {
    /// The other founders' clocks, from their hellos.
    fileprivate var clocks: SortedMap<NodeID, WallReading> = [:]
    /// The obstacle that was last logged.
    fileprivate var reported: FoundingObstacle?
}

/// Begins a cluster, from empty directories or from restored ones. `Peering` decides when.
///
/// ```
/// hellos of all peers ──► the same membership entry on each founder ──► election ──► first session
/// ```
///
/// The first session of a restored cluster carries the time from which its numbers continue. That
/// goes through the log, because a founder that restarts would tell its peers different times.
extension NodeBase {
    /// This node's first message on a link.
    package var hello: PeerHello {
        var hello = peering.hello
        if !state.numbering.isPending { hello.restored = nil }
        if hello.restored != nil { hello.clock = wallTime }
        return hello
    }

    /// Writes the cluster's first entry, which is identical on all founders.
    package mutating func bootstrap(_ founders: [Member]) {
        maintenance.mustBootstrap = false
        // A node that joins an existing cluster is not a founder.
        if peering.restored == nil, founders.contains(peering.localMember),
            let reason = configuration.bootstrapBlocker
        {
            return halt(reason)
        }
        // The first entry is the same whichever binary writes it; a later entry raises the version.
        let payload = MembershipPayload(
            members: founders, clusterVersion: NodeConfiguration.foundingVersion)
        let entry = Entry(
            index: state.applied.index.next, term: Term(state.applied.term.rawValue + 1),
            stamp: state.stamp, kind: .membership, payload: payload.encoded())
        let accepted = peering.bootstrap(with: founders, state)
        bootstrapRaft(voters: founders.map(\.id), entry: entry)
        emit(.note(.bootstrapped(ClusterID(founders: founders))))
        for (peer, _) in peering.hellos { emit(.send(peer, .hello(hello))) }
        for peer in accepted { stepRaft(.peerUp(peer)) }
    }

    mutating func recordClock(of peer: NodeID, _ hello: PeerHello) {
        guard state.numbering.isPending, hello.restored != nil, members.contains(peer) else {
            return
        }
        founding.clocks[peer] =
            hello.clock.isPlausible ? WallReading(time: hello.clock, at: now) : nil
    }

    /// The median of the founders' plausible clocks, so that one of three may be wrong.
    var foundersTime: WallTime? {
        let times = ([wallTime] + founding.clocks.map { $0.value.read(now) }).filter(\.isPlausible)
        return times.isEmpty ? nil : times.sorted()[times.count / 2]
    }

    package var foundingObstacle: FoundingObstacle? {
        guard !peering.founders.isEmpty else { return peering.foundingObstacle }
        guard state.numbering.isPending, raft.leader != nil else { return nil }
        return foundersTime == nil ? .wrongClock : nil
    }

    /// Logs the obstacle if it has changed. Call it periodically.
    package mutating func reportFounding() {
        let obstacle = foundingObstacle
        guard obstacle != founding.reported else { return }
        founding.reported = obstacle
        if let obstacle { emit(.note(.founding(obstacle))) }
    }
}
