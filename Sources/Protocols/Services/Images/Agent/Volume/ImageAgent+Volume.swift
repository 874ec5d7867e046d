// Inspects and claims the image directory. See `ImageVolume`.
// Changes `volume`, `hasListed`, `copies` and `repairs`, and stores the pieces that have waited.
extension ImageAgent {
    /// Nil until the node belongs to a cluster.
    private func ownMark(_ node: AgentContext) -> DirectoryMark? {
        node.cluster.map {
            DirectoryMark(cluster: $0, node: node.configuration.id, boot: node.configuration.boot)
        }
    }

    mutating func inspectDirectoryIfDue(_ node: inout AgentContext) {
        guard !volume.isOwn, !node.founders.isEmpty,
            volume.beginInspection(hasSession: node.session != nil, at: node.now)
        else { return }
        performFileStep(.inspect, for: .inspection, &node)
    }

    mutating func onInspected(_ result: ImageFileResult, _ node: inout AgentContext) {
        guard case .inspected(let found) = result, let own = ownMark(node) else {
            return volume.onFailed(isChanged: false, at: node.now)
        }
        let expectation = expectation(node)
        guard volume.onInspected(found, by: own, expecting: expectation, at: node.now) else {
            return
        }
        let outdated = found.marks.filter {
            $0.cluster != own.cluster || $0.node == own.node && $0.boot < own.boot
        }
        performFileStep(.claim(own, replacing: outdated), for: .claim, &node)
    }

    private func expectation(_ node: AgentContext) -> ImageVolume.Expectation? {
        guard node.session != nil else { return nil }
        let images = node.state.images
        // The log may still come to list this node for what it has acknowledged.
        let unlisted = copies.filter { $0.value.synced > 0 }.map(\.key) + pendingHolds.map(\.key)
        let held = images.held(by: node.configuration.id) + unlisted.map(\.text)
        return ImageVolume.Expectation(
            held: held.filter { images[$0] != nil }, isKnown: { images[$0] != nil },
            mayBeUnmarked: !node.state.clusterVersion.supports(.directoryMarks),
            isRestored: node.state.epoch > 0)
    }

    mutating func onClaimed(_ result: ImageFileResult, _ node: inout AgentContext) {
        guard result == .done else {
            return volume.onFailed(isChanged: result == .fenced, at: node.now)
        }
        volume.onClaimed()
        hasListed = false
        // It may be another directory than before, with less of the uploads in progress.
        for (key, copy) in copies {
            let listed = node.state.images[key.text]?.holders[node.configuration.id] ?? 0
            copies.update(key) {
                $0.restart(at: min(copy.synced, listed))
                $0.waitingWriter = copy.waitingWriter
            }
        }
        storeWaitingPieces(&node)
    }

    /// Other members send their pieces again when asked, but a node does not ask itself.
    private mutating func storeWaitingPieces(_ node: inout AgentContext) {
        for (_, upload) in uploads {
            guard let lease = upload.lease else { continue }
            for piece in upload.pieces where !piece.bytes.isEmpty && piece.offset >= upload.offset {
                let stored = StoredPiece(
                    id: upload.id, lease: lease.number, leaseStart: upload.offset,
                    offset: piece.offset, bytes: piece.bytes)
                store(stored, for: node.configuration.id, &node)
            }
        }
    }

    /// Notices that the directory is gone. To the rest of the agent, such a step was only fenced.
    mutating func checkAttachment(_ result: ImageFileResult, _ node: AgentContext)
        -> ImageFileResult
    {
        guard result == .detached else { return result }
        if volume.isOwn {
            volume.onDetached(at: node.now)
            repairs.forgetReplies(of: node.configuration.id)
        }
        return .fenced
    }

    mutating func recordSharers(_ marks: [DirectoryMark], _ node: AgentContext) {
        guard let own = ownMark(node) else { return }
        volume.onProbed(marks, by: own, connected: node.connectedPeers)
    }

    /// Nil unless a majority needs this node, which refuses its directory.
    func directoryRefusal(_ node: AgentContext) -> Rejection? {
        guard volume.status.isRefused, node.members.count <= 2 else { return nil }
        return Rejection(
            .unavailable,
            because: "\(node.configuration.id) is without its image directory: see parley doctor")
    }
}
