// Finds damage in the local files, and tells the log and the operator.
// Changes `scrub`, `scan`, `survey`, `damage` and `orphanedFiles`, restarts `copies` and retries
// `repairs`. Restores the names of files, and submits `lose` commands.
extension ImageAgent {
    // MARK: Reading all files

    /// Does nothing while an earlier verification is in progress.
    package mutating func verify(_ node: inout AgentContext) {
        guard node.isVoter else { return }
        scrub.verify()
        repairs.retryAll()
        continueScrub(&node)
    }

    /// See `ImageReport.missingCount`. A node that does not vote verifies nothing, so it asks the log.
    func missingCount(_ node: AgentContext) -> Int {
        node.isVoter
            ? damage.lackingCount - damage.count
            : node.state.images.missingCount(at: node.configuration.id)
    }

    /// True if the node knows that it has no good copy of the image.
    package func lacks(_ id: String) -> Bool { damage.lacks(TextKey(id)) }

    /// Until it has a session, the node may not know which images were removed.
    mutating func continueScrub(_ node: inout AgentContext) {
        guard node.session != nil, volume.isOwn || node.state.images.count == 0,
            let step = scrub.nextStep(storedBytes: node.state.images.storedLength, at: node.now)
        else { return }
        hasReplayedLog = true
        guard case .read(let maxBytes) = step else {
            scan.rewind()
            scrub.onRead(Scrub.Batch(), at: node.now)
            return continueScrub(&node)
        }
        let copies = copies
        let own = node.configuration.id
        let (pieces, lacking) = scan.beginBatch(
            in: node.state.images, maxBytes: maxBytes, maxCount: node.imageBatch
        ) { key, image in copies[key]?.synced ?? image.holders[own] ?? 0 }
        for key in lacking { onLacking(key, &node) }
        for piece in pieces {
            performFileStep(
                .hash(id: piece.id, offset: piece.start, count: piece.length),
                for: .scrub(id: piece.id, start: piece.start), &node)
        }
        finishBatch(&node)
    }

    mutating func onScrubbed(
        _ id: String, _ start: UInt64, _ result: ImageFileResult, _ node: inout AgentContext
    ) {
        if verifiedBytes(result, of: id, at: start, &node) == nil {
            // The node may have dropped its copy while the piece was being read.
            if !damage.contains(TextKey(id)) { onLacking(TextKey(id), &node) }
        } else if start == 0 {
            restoreName(of: id, &node)
        }
        scan.onRead()
        finishBatch(&node)
    }

    /// A copy that the node lacks is not an intact one.
    private mutating func onLacking(_ key: TextKey, _ node: inout AgentContext) {
        guard scrub.verifiedCount != nil, volume.isOwn, node.state.images[key.text] != nil else {
            return
        }
        damage.addUnfetched(key)
        if mayCopyMore(node) { reconcile(at: key, &node) }
    }

    /// A verification continues in the next tick, so that no step takes long.
    private mutating func finishBatch(_ node: inout AgentContext) {
        guard var batch = scan.takeFinishedBatch() else { return }
        // The directory has gone, so the pass begins again once the node has one.
        if !volume.isOwn, batch.count > 0 {
            scan.rewind()
            batch = Scrub.Batch()
        }
        scrub.onRead(batch, at: node.now)
        if scrub.verifiedCount != nil { node.scheduleResume(node.now) }
    }

    /// Returns the bytes if they match the piece's hash. Otherwise the local copy is damaged, if the
    /// node believed to have that piece.
    mutating func verifiedBytes(
        _ result: ImageFileResult, of id: String, at start: UInt64, _ node: inout AgentContext
    ) -> [UInt8]? {
        guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return nil }
        if case .bytes(let bytes, let hash) = result, hash == piece.hash { return bytes }
        guard has(id, through: start + piece.length, node) else { return nil }
        // After a read error, the entire file may be gone.
        onDamage(to: id, from: result == .failed ? nil : start, &node)
        return nil
    }

    /// Pieces that turn out to be intact are not fetched again.
    ///
    /// - Parameter offset: Nil if the file is missing or unreadable.
    private mutating func onDamage(to id: String, from offset: UInt64?, _ node: inout AgentContext)
    {
        // A node that is replaying its log may have read the file of a removed image.
        guard hasReplayedLog || node.session != nil, volume.isOwn else { return }
        node.mark(.imageRotten)
        var copy = copy(of: id, node)
        copy.restart(at: offset ?? 0)
        copies[TextKey(id)] = copy
        let isNew = damage.add(TextKey(id), from: offset ?? 0)
        if isNew, !sharesDirectory(node) { node.emit(.note(.imageDamaged(id))) }
        reportDamage(&node)
        guard offset == nil else { return }
        survey.requireListing()
        listFilesIfDue(&node)
    }

    /// Another node may then have deleted the file of an image whose removal this one has yet to
    /// apply. So the operator is told of damage only once the log has confirmed that the image exists.
    private func sharesDirectory(_ node: AgentContext) -> Bool {
        !volume.sharers(in: node.state).isEmpty
    }

    /// Tells the log of the damage, with a limited number of commands in flight.
    mutating func reportDamage(_ node: inout AgentContext) {
        guard damage.hasUnreported, node.hasLeader else { return }
        let inFlight = pendingCommands.count { if case .loss = $0.value { true } else { false } }
        for _ in min(inFlight, node.imageBatch)..<node.imageBatch {
            guard let (key, offset) = damage.takeUnreported() else { return }
            _ = submit(
                .lose(node.configuration.id, from: offset), key.text,
                for: .loss(key.text, from: offset), &node)
        }
    }

    /// - Parameter isApplied: False if the outcome is unknown.
    mutating func onDamageReported(
        _ id: String, from offset: UInt64, isApplied: Bool, _ node: inout AgentContext
    ) {
        let key = TextKey(id)
        guard isApplied else {
            if damage.contains(key) { _ = damage.add(key, from: offset) }
            return
        }
        if sharesDirectory(node), node.state.images[id] != nil {
            node.emit(.note(.imageDamaged(id)))
        }
        if copies.contains(key) || mayCopyMore(node) { reconcile(at: key, &node) }
        reportDamage(&node)
    }

    // MARK: Missing files

    /// Called periodically.
    mutating func continueSurvey(_ node: inout AgentContext) {
        guard volume.isOwn else { return }
        listFiles(&node)
        listFilesIfDue(&node)
        let copies = copies
        let damage = damage
        let own = node.configuration.id
        let next = survey.beginProbe(
            in: node.state.images, at: node.now, maxVisits: 16 * node.imageBatch
        ) { key, image in
            image.isComplete && image.length > 0 && image.holders[own] == image.length
                && !copies.contains(key) && !damage.contains(key)
        }
        guard let (id, image) = next else { return }
        performFileStep(.probe(id: id, length: image.length), for: .probe(id), &node)
        restoreName(of: id, &node)
        if let unnamed = survey.takeUnnamed() { restoreName(of: unnamed, &node) }
    }

    mutating func onProbed(_ id: String, _ result: ImageFileResult, _ node: inout AgentContext) {
        survey.finishProbe(at: node.now)
        guard case .probed(let isPresent, let hasLostName, let marks) = result else { return }
        recordSharers(marks, node)
        if hasLostName { survey.requireListing() }
        guard !isPresent, let image = node.state.images[id], image.offset > 0,
            has(id, through: image.offset, node)
        else { return }
        onDamage(to: id, from: nil, &node)
    }

    /// A crash may have happened after the last piece was written but before the file got its
    /// readable name.
    private mutating func restoreName(of id: String, _ node: inout AgentContext) {
        guard copies[TextKey(id)] == nil, !damage.contains(TextKey(id)),
            let image = node.state.images[id], image.isComplete,
            image.holders[node.configuration.id] == image.length
        else { return }
        performFileStep(.assignName(id: id, name: image.name), for: .naming(id), &node)
    }

    /// Lists the files on disk, once after startup and before the first write.
    mutating func listFiles(_ node: inout AgentContext) {
        guard !hasListed else { return }
        hasListed = true
        performFileStep(.list, for: .listing, &node)
    }

    private mutating func listFilesIfDue(_ node: inout AgentContext) {
        guard survey.beginListing(imageCount: node.state.images.count, at: node.now) else { return }
        performFileStep(.list, for: .listing, &node)
    }

    mutating func onListed(_ result: ImageFileResult, _ node: inout AgentContext) {
        guard case .names(let names, let unnamed) = result else { return survey.requireListing() }
        orphanedFiles = names.filter { node.state.images[$0] == nil && copies[TextKey($0)] == nil }
        let found = Set(names)
        var missingCount = 0
        for id in node.state.images.held(by: node.configuration.id)
        where !found.contains(id) && node.state.images[id] != nil {
            if damage.add(TextKey(id), from: 0) { missingCount += 1 }
        }
        // Later pieces of a lost file may already be in transit, so restart the copy from zero.
        for (key, copy) in copies where copy.synced > 0 && !found.contains(key.text) {
            copies.update(key) { $0.restart(at: 0) }
        }
        for id in unnamed { restoreName(of: id, &node) }
        reportDamage(&node)
        guard missingCount > 0 else { return }
        if !sharesDirectory(node) { node.emit(.note(.imageFilesMissing(count: missingCount))) }
        // Whatever has removed them may still be at work.
        survey.requireListing()
    }
}
