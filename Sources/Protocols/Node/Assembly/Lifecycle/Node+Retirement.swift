/// Keeps a member until no data depends on it. See `Retirements`.
/// Changes `base.maintenance.retirements`, starts verifying blocks and images, has repairs saved,
/// and drops the clients of a node that retires.
extension Node {
    /// Called periodically: verifies this node's copies, and tells the leader how far that is.
    mutating func continueRetirements() {
        guard !base.state.learners.isEmpty || !base.maintenance.retirements.leavers.isEmpty else {
            return
        }
        let own = base.configuration.id
        let leavers = retiringMembers
        if leavers.contains(own), !base.maintenance.retirements.leavers.contains(own) {
            base.emit(.note(.retiring))
            // A drain closes them too, but only after it has answered their requests.
            if !base.maintenance.isDraining {
                for connection in base.clients.connections { drop(connection, .serviceRestart) }
            }
        }
        base.maintenance.retirements.update(leavers: leavers)
        guard !leavers.isEmpty, base.raft.isVoter, base.session != nil,
            !base.storage.condition.isIncomplete
        else { return }
        if verifiedCount == nil,
            base.maintenance.retirements.beginVerification(
                wasExhaustive: base.storage.scrub.isExhaustive)
        {
            base.stepStorage(.verifyBlocks)
            base.withContext { agents.images.verify(&$0) }
        }
        if base.maintenance.retirements.isVerified { base.stepStorage(.saveRepairs) }
        for leaver in leavers { sendReport(on: leaver) }
    }

    /// Nil unless blocks, images or other files are being verified.
    private var verifiedCount: Int? {
        let counts = [
            base.storage.scrub.verifiedCount, base.storage.verifiedFileCount,
            agents.images.scrub.verifiedCount,
        ].compactMap { $0 }
        return counts.isEmpty ? nil : counts.reduce(0, +)
    }

    private mutating func sendReport(on leaver: NodeID) {
        guard let leader = base.raft.leader else { return }
        let awaited =
            base.storage.blockCount(awaitedFrom: leaver) + base.storage.damagedFiles.count
            + base.withContext { agents.images.pieceCount(awaitedFrom: leaver, $0) }
        let isVerified = base.maintenance.retirements.isVerified
        let report = RetirementReport(
            leaver: leaver, verifiedCount: isVerified ? nil : UInt64(verifiedCount ?? 0),
            awaitedCount: UInt64(awaited))
        if leader == base.configuration.id {
            base.maintenance.retirements.record(report, from: leader)
        } else if base.peering.accepts(leader) {
            base.emit(.send(leader, .retirementReport(report)))
        }
    }

    /// See `MembershipView.lastHolders`.
    mutating func findLastHolders() -> [NodeID] {
        let rows = base.desiredMembers?.rows.filter { $0.desiredState == .leaves } ?? []
        // A demoted member may stay for long, and the voters' reports cover all images.
        return rows.filter {
            !data(dependingOn: $0.id, searchesLog: !$0.isDemoted, limit: 1).isEmpty
        }.map(\.id)
    }

    /// A replacement is never refused: the old member retires instead, if data depends on it.
    func refusal(ofRemoval info: RequestInfo, from connection: ConnectionID) -> Rejection? {
        for message in info.messages where message.service == Members.number {
            let access = base.clients.access(of: connection)
            guard let leaver = message.removedMember,
                let data = summary(ofDataDependingOn: leaver, for: access)
            else { continue }
            return Rejection(
                .lastCopy,
                because:
                    "\(leaver) is down, and may have the only good copy of: \(data). Start it, "
                    + "and remove it then. If it is lost for good, accept the loss with parley "
                    + "cluster remove \(leaver) --accept-loss\(HTTPAdvice.acceptLoss.rawValue).")
        }
        return nil
    }

    /// What this node knows to have no good copy, unless this absent member has one.
    ///
    /// - Parameter limit: How many failed repairs of each kind to list.
    package func data(dependingOn absent: NodeID, searchesLog: Bool = true, limit: Int = .max)
        -> DependentData
    {
        guard state.incarnation(of: absent) != nil,
            absent != configuration.id, !base.peering.accepts(absent)
        else { return DependentData() }
        return DependentData(
            blocks: base.storage.blocks(dependingOn: absent, limit: limit, state),
            images: base.inspect {
                agents.images.images(
                    dependingOn: absent, searchesLog: searchesLog, limit: limit, $0)
            })
    }
}

package struct DependentData: Equatable, Sendable {
    package var blocks: [BlockName] = []
    package var images: [String] = []

    package var isEmpty: Bool { blocks.isEmpty && images.isEmpty }
}

extension ServiceMessage {
    /// The member that this command removes without accepting a loss.
    package var removedMember: NodeID? {
        command(to: Members.self) == .remove ? NodeID(name: key) : nil
    }
}
