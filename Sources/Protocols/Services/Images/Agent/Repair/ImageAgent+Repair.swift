/// The state of a node's image files, for the operator.
package struct ImageReport: Equatable, Sendable {
    /// An image of which no connected member has sent a good copy.
    package struct Item: Equatable, Sendable {
        package let id: String
        /// Without any, the image is unrecoverable.
        package let possibleHolders: [NodeID]
    }

    /// How many images a verification has visited; nil unless one is in progress.
    package var verifiedCount: Int?
    /// Each count includes the next one.
    package var damagedCount = 0, unavailableCount = 0, unrecoverableCount = 0
    /// The other images that the node lacked at its last verification, and has not fetched since.
    package var missingCount = 0
    /// About how many pieces of the other damaged images are still to be repaired.
    package var pendingPieceCount = 0
    /// The unrecoverable ones come first.
    package var items: [Item] = []
    /// The other nodes that use the same directory.
    package var sharers: [NodeID] = []
    package var directory = ImageDirectoryStatus.unknown
}

// Fetches the pieces that the local files lack, and supplies those of other members. See `Repairs`.
// Changes `repairs`, `repairOperations`, `copies` and `damage`, writes fetched pieces, and answers
// `readers`. Submits the removal of images that an operator gives up.
extension ImageAgent {
    /// Repairs take at most this many places in the disk's queue, which clients' requests share.
    private static let maxRepairs = 32

    private func copyHolders(_ node: AgentContext) -> CopyHolders {
        var holders = node.copyHolders
        holders.removeAbsent(volume.sharers(in: node.state))
        return holders
    }

    // MARK: Asking

    /// Obtains the next safe piece that is missing locally.
    mutating func fetchNextPiece(_ id: String, _ node: inout AgentContext) {
        let key = TextKey(id)
        let copy = copy(of: id, node)
        guard volume.isOwn, copy.written == copy.synced, copy.retryAt <= node.now,
            let (start, piece) = node.state.images[id]?.piece(at: copy.synced)
        else { return repairs.remove(key) }
        copies[key] = copy
        guard repairs[key] != start..<start + piece.length else { return }
        repairs.add(key, at: start..<start + piece.length)
        damage.setLaterPieces(laterPieceCount(of: key, node), of: key)
        continueRepairs(&node)
    }

    /// The local file is asked first: it may have the piece, or have been unreadable only for a while.
    mutating func continueRepairs(_ node: inout AgentContext) {
        guard repairs.count > 0, node.isVoter, volume.isOwn else { return }
        let holders = copyHolders(node)
        sendRequests(among: holders, &node)
        var lengths = repairs.namesInRounds.map { repairs[$0]?.count ?? 0 }
        lengths += repairOperations.values
        while lengths.count < Self.maxRepairs,
            lengths.reduce(0, +) <= node.configuration.limits.imageBytes / 4,
            let key = repairs.takeDueNames(limit: 1, at: node.now).first, let range = repairs[key]
        {
            let listed = node.state.images[key.text]?.holders(of: range.upperBound) ?? []
            repairs.beginRound([key], among: holders, first: [node.configuration.id] + listed)
            lengths.append(range.count)
        }
        sendRequests(among: holders, &node)
    }

    private mutating func sendRequests(among holders: CopyHolders, _ node: inout AgentContext) {
        while let request = repairs.nextRequest(at: node.now, timeout: node.imageStallTimeout) {
            let id = request.names[0].text
            let source = request.source
            guard let range = repairs[request.names[0]], holders.reachable.contains(source) else {
                repairs.onReply(to: request.id, from: source)
                continue
            }
            let start = range.lowerBound
            let count = UInt64(range.count)
            if source == node.configuration.id {
                guard let piece = node.state.images[id]?.piece(at: start)?.piece else {
                    repairs.onReply(to: request.id, from: source, lacks: request.names)
                    continue
                }
                let number = performFileStep(
                    .readPart(id: id, start..<start + piece.length, of: piece, start: start),
                    for: .missing(id: id, start: start), &node)
                repairOperations[number] = 0
            } else {
                node.mark(.imagePieceFetched)
                send(.fetch(id: id, offset: start, count: count), to: source, &node)
            }
        }
        for failure in repairs.endRounds(among: holders) {
            let key = failure.name
            if repairs.isUnavailable(key, among: holders) {
                _ = damage.add(key, from: nil)
                if failure.hasBecomeUnrecoverable {
                    node.emit(.note(.imageUnrecoverable(key.text)))
                }
                failReaders(of: key.text, &node)
            }
            damage.addUnfetched(key)
            damage.setLaterPieces(0, of: key)
            repairs.classify(
                key, isDamage: damage.contains(key), laterCount: laterPieceCount(of: key, node))
        }
    }

    /// Handles a piece that has been verified against its hash.
    mutating func onFetched(
        _ id: String, _ offset: UInt64, _ bytes: [UInt8], from source: NodeID,
        _ node: inout AgentContext
    ) {
        let key = TextKey(id)
        let end = offset + UInt64(bytes.count)
        serveReaders(of: id, bytes, from: offset, &node)
        guard var copy = copies[key], repairs.contains(key), offset <= copy.synced,
            end > copy.synced, copy.written == copy.synced
        else { return onNotFetched(id, offset, from: source, isLacking: false, &node) }
        repairs.remove(key)
        if source != node.configuration.id { repairs.prefer(source) }
        copy.written = end
        copies[key] = copy
        // Even bytes from the local file may never have been synced, or be only in the cache.
        write(id, copy.lease, offset, bytes, for: nil, &node)
    }

    /// - Parameter isLacking: False if the source may have the piece after all.
    mutating func onNotFetched(
        _ id: String, _ offset: UInt64, from source: NodeID, isLacking: Bool,
        _ node: inout AgentContext
    ) {
        let key = TextKey(id)
        if repairs[key]?.lowerBound == offset {
            repairs.onReply(
                to: repairs.request(for: key, to: source), from: source,
                lacks: isLacking ? [key] : [])
        }
        redirectReaders(of: id, at: offset, from: source, &node)
    }

    package mutating func onLinkChanged(_ peer: NodeID) { repairs.forgetReplies(of: peer) }

    // MARK: Supplying

    /// Reads the file whatever the log says of it, since damage to one piece spares the others.
    mutating func onFetch(
        _ id: String, _ offset: UInt64, count: UInt64, from peer: NodeID, _ node: inout AgentContext
    ) {
        guard let (start, piece) = node.state.images[id]?.piece(at: offset), start == offset,
            piece.length <= count
        else { return send(.fetched(id: id, offset: offset, bytes: []), to: peer, &node) }
        performFileStep(
            .readPart(id: id, start..<start + piece.length, of: piece, start: start),
            for: .member(peer, id: id, offset: offset), &node)
    }

    mutating func onRead(
        _ id: String, _ offset: UInt64, _ result: ImageFileResult, for peer: NodeID,
        _ node: inout AgentContext
    ) {
        let bytes = verifiedBytes(result, of: id, at: offset, &node)
        let isLacking =
            bytes == nil && volume.isOwn && node.session != nil && node.state.images[id] != nil
        send(
            isLacking
                ? .lacking(id: id, offset: offset)
                : .fetched(id: id, offset: offset, bytes: bytes ?? []), to: peer, &node)
    }

    // MARK: Reporting

    /// True if all connected members lack the piece at this offset.
    func isUnavailable(_ id: String, at offset: UInt64, _ node: AgentContext) -> Bool {
        repairs[TextKey(id)]?.contains(offset) == true
            && repairs.isUnavailable(TextKey(id), among: copyHolders(node))
    }

    /// Takes time linear in `limit`, however many images are damaged.
    package func report(limit: Int, _ node: AgentContext) -> ImageReport {
        var report = ImageReport(sharers: volume.sharers(in: node.state), directory: volume.status)
        report.missingCount = missingCount(node)
        guard node.isVoter, !volume.status.isRefused else { return report }
        if scrub.verifiedCount != nil, node.state.images.count > 0 {
            report.verifiedCount = scrub.verifiedCount == 0 ? 0 : scan.imageCount
        } else if repairs.isRetrying {
            report.verifiedCount = node.state.images.count
        }
        let holders = copyHolders(node)
        report.damagedCount = damage.count
        report.unavailableCount = repairs.failures.damagedCount
        report.unrecoverableCount = repairs.failures.unrecoverableCount(among: holders)
        report.pendingPieceCount = damage.count - report.unavailableCount + damage.laterPieceCount
        let first = repairs.failures.unrecoverable(among: holders, limit: limit)
        let others = repairs.failures.damaged(limit: limit).filter { !first.contains($0) }
        report.items = (first + others).prefix(limit).map {
            .init(id: $0.text, possibleHolders: repairs.possibleHolders(of: $0, among: holders))
        }
        return report
    }

    package func isDamaged(_ id: String) -> Bool { damage.contains(TextKey(id)) }

    /// Removes those of the images that are unrecoverable.
    package mutating func giveUp(_ ids: [String], _ node: inout AgentContext) {
        guard node.session != nil, node.isVoter, volume.isOwn else { return }
        let holders = copyHolders(node)
        for id in ids where repairs.possibleHolders(of: TextKey(id), among: holders).isEmpty {
            node.mark(.imageGivenUp)
            _ = submit(.remove, id, &node)
        }
    }

    /// The images that an absent member may have, and that all connected ones lack.
    ///
    /// - Parameter searchesLog: Includes those that no repair has reached yet, which may take time
    ///   linear in all images.
    package func images(
        dependingOn absent: NodeID, searchesLog: Bool, limit: Int, _ node: AgentContext
    ) -> [String] {
        let holders = copyHolders(node)
        guard holders.all.contains(absent) else { return [] }
        let logged =
            searchesLog ? node.state.images.lastCopies(at: absent, others: holders.reachable) : []
        let known = Set(logged)
        return logged
            + repairs.failures.dependents(of: absent, among: holders, limit: limit).map(\.text)
            .filter { !known.contains($0) }
    }

    /// About how many pieces the node lacks that the member may be able to supply.
    package func pieceCount(awaitedFrom member: NodeID, _ node: AgentContext) -> Int {
        let holders = copyHolders(node)
        guard holders.all.contains(member) else { return 0 }
        return damage.lackingCount - repairs.failedCount + damage.laterPieceCount
            + repairs.failures.count(awaitedFrom: member, among: holders)
    }

    /// A repair knows only the first missing piece of an image. These follow it.
    private func laterPieceCount(of key: TextKey, _ node: AgentContext) -> Int {
        guard let image = node.state.images[key.text], let synced = copies[key]?.synced,
            synced < image.offset
        else { return 0 }
        return image.pieces.count - 1 - image.pieces.index(containing: synced)
    }
}
