// The local copies of images: storing pieces as they arrive, and fetching those that were missed.
// Changes `copies`, `repairs`, `damage` and the pending writes and holds. Writes, names and deletes
// files, and submits `hold` commands. Also runs the agent's periodic work.
extension ImageAgent {
    /// True if the local disk has the image up to `end`.
    func has(_ id: String, through end: UInt64, _ node: AgentContext) -> Bool {
        let known = node.state.images[id]?.holders[node.configuration.id] ?? 0
        return copies[TextKey(id)]?.synced ?? known >= end
    }

    func copy(of id: String, _ node: AgentContext) -> LocalCopy {
        let image = node.state.images[id]
        let known = image?.holders[node.configuration.id] ?? 0
        return copies[TextKey(id)]
            ?? LocalCopy(lease: image?.lease ?? 0, written: known, synced: known)
    }

    /// Stores a piece that a client sent to `writer`, which may be this node.
    mutating func store(_ piece: StoredPiece, for writer: NodeID, _ node: inout AgentContext) {
        guard !volume.status.isRefused else { return }
        // A delayed piece from an earlier lease must not overwrite safe bytes.
        let known = node.state.images[piece.id]
        let lease = max(copies[TextKey(piece.id)]?.lease ?? 0, known?.lease ?? 0)
        guard piece.lease >= lease, known?.isComplete != true else { return }
        // Safe bytes never shrink, so a new lease that starts within them is for a new image with
        // the same ID. The local file still has the old one.
        guard piece.lease == known?.lease || piece.leaseStart >= known?.offset ?? 0 else { return }
        // This node may have missed a whole lease, which replaced what it wrote beyond the bytes
        // that it knows to be safe.
        let trusted = min(piece.leaseStart, known?.offset ?? 0)
        beginLease(piece.lease, of: TextKey(piece.id), at: trusted)
        var copy = copy(of: piece.id, node)
        copy.lease = piece.lease
        let end = piece.offset + UInt64(piece.bytes.count)
        // A piece that cannot be written now (after a gap, or the disk is slow) is fetched once it
        // is safe.
        guard piece.offset <= copy.written, mayWrite(node) else {
            let isKnown = copy.waitingWriter == writer
            copy.waitingWriter = writer
            copies[TextKey(piece.id)] = copy
            return isKnown ? () : reconcile(at: TextKey(piece.id), &node)
        }
        copy.waitingWriter = nil
        guard end > copy.written else {
            copies[TextKey(piece.id)] = copy
            return reportStored(
                piece.id, piece.lease, copy.synced, isBehind: false, to: writer, &node)
        }
        copy.written = end
        copies[TextKey(piece.id)] = copy
        write(piece.id, piece.lease, piece.offset, piece.bytes, for: writer, &node)
    }

    /// False if the disk is so far behind that further pending writes would use too much memory,
    /// or if the node has restarted and may not yet know which leases have ended, or whose
    /// directory it has.
    private func mayWrite(_ node: AgentContext) -> Bool {
        node.session != nil && volume.isOwn
            && pendingWriteBytes < 2 * node.configuration.limits.imageBytes
    }

    mutating func write(
        _ id: String, _ lease: UInt64, _ offset: UInt64, _ bytes: [UInt8], for writer: NodeID?,
        _ node: inout AgentContext
    ) {
        // List the files first: a new file would hide the loss of the old one.
        listFiles(&node)
        pendingWriteBytes += bytes.count
        let number = performFileStep(
            .write(id: id, offset: offset, bytes, lease: lease, isRepair: writer == nil),
            for: .copy(
                id: id, lease: lease, offset..<offset + UInt64(bytes.count), writer: writer), &node)
        if writer == nil { repairOperations[number] = bytes.count }
    }

    private mutating func reportStored(
        _ id: String, _ lease: UInt64, _ through: UInt64, isBehind: Bool, to writer: NodeID,
        _ node: inout AgentContext
    ) {
        if writer == node.configuration.id {
            onStored(id, lease, by: writer, through, isBehind, &node)
        } else {
            send(
                .stored(id: id, lease: lease, through: through, isBehind: isBehind), to: writer,
                &node)
        }
    }

    /// Handles the completion or failure of a write.
    mutating func onWritten(
        _ id: String, _ lease: UInt64, _ range: Range<UInt64>, for writer: NodeID?,
        _ result: ImageFileResult, _ node: inout AgentContext
    ) {
        guard var copy = copies[TextKey(id)], copy.lease == lease else { return }
        // Ignore writes that follow a failed one.
        guard range.lowerBound <= copy.synced else { return }
        if result == .done {
            copy.synced = max(copy.synced, range.upperBound)
            copy.writeFailures = 0
            copy.retryAt = .zero
        } else {
            if result != .fenced {
                node.mark(.imageDiskFailed)
                copy.writeFailures += 1
            }
            copy.written = copy.synced
            copy.retryAt = node.now + node.imageStallTimeout
        }
        copies[TextKey(id)] = copy
        if let writer, result == .done {
            reportStored(id, lease, copy.synced, isBehind: false, to: writer, &node)
        }
        if writer == nil { return reconcile(at: TextKey(id), &node) }
        reconcileSoon(at: TextKey(id), &node)
    }

    // MARK: Missing pieces

    /// Handles a change to an image in the log. Safe pieces that are missing locally are usually in
    /// transit, so fetching is left to the next periodic check, unless a writer is waiting.
    mutating func changed(_ key: TextKey, _ node: inout AgentContext) {
        let image = node.state.images[key.text]
        if let image { beginLease(image.lease, of: key, at: image.offset) }
        if image == nil || has(key.text, through: image?.length ?? 0, node)
            || copies[key]?.waitingWriter != nil
        {
            reconcileSoon(at: key, &node)
        }
        advanceOvertakenUploads(of: key.text, &node)
    }

    /// An upload is complete as soon as a majority has it, so most need a `hold` from the slowest
    /// member. No client waits for that, so it is left to the next periodic check.
    private mutating func reconcileSoon(at key: TextKey, _ node: inout AgentContext) {
        guard let image = node.state.images[key.text], image.isComplete, let copy = copies[key],
            copy.synced == image.length, copy.waitingWriter == nil,
            image.holders[node.configuration.id] != image.length
        else { return reconcile(at: key, &node) }
        if !gatheredHolds.contains(key) { gatheredHolds.append(key) }
        if gatheredHolds.count >= node.imageBatch { submitGatheredHolds(&node) }
    }

    private mutating func submitGatheredHolds(_ node: inout AgentContext) {
        for key in exchange(&gatheredHolds, with: []) { reconcile(at: key, &node) }
    }

    /// Begins the leases that were granted within a snapshot. Their starts are unknown, so only the
    /// bytes that the log records for this node can be trusted.
    mutating func beginSkippedLeases(_ node: AgentContext) {
        for (key, _) in copies {
            guard let image = node.state.images[key.text] else { continue }
            beginLease(image.lease, of: key, at: image.holders[node.configuration.id] ?? 0)
        }
    }

    /// On a new lease, discards the writes beyond the safe prefix.
    ///
    /// Those within it count for the new lease. Otherwise the slowest member would have a gap after each
    /// request of an upload, and would have to fetch the rest.
    private mutating func beginLease(_ lease: UInt64, of key: TextKey, at start: UInt64) {
        guard var copy = copies[key], copy.lease < lease else { return }
        let end = min(copy.written, start)
        copy.synced = min(copy.synced, start)
        copy.written = copy.synced
        for (number, purpose) in fileOperations where copy.written < end {
            guard case .copy(key.text, copy.lease, let range, let writer) = purpose,
                range.lowerBound <= copy.written, range.upperBound <= end
            else { continue }
            fileOperations[number] = .copy(id: key.text, lease: lease, range, writer: writer)
            copy.written = max(copy.written, range.upperBound)
        }
        copy.lease = lease
        copy.retryAt = .zero
        copies[key] = copy
    }

    /// Brings the local copy in line with the log: fetches missing safe pieces, reports what this
    /// node holds, and deletes the file of a removed image.
    mutating func reconcile(at key: TextKey, _ node: inout AgentContext) {
        guard let image = node.state.images[key.text] else {
            repairs.remove(key)
            _ = damage.remove(key)
            // This node may not yet have applied the entry that began the upload.
            let applied = node.appliedPosition
            guard copies[key]?.lease ?? 0 <= applied else { return }
            if copies.removeValue(forKey: key) != nil || hasListed {
                removeFile(of: key.text, &node)
            }
            return
        }
        // Without this check, the report would be repeated for as long as the log is stalled.
        guard !pendingHolds.contains(key) else { return }
        let localID = node.configuration.id
        let copy = copy(of: key.text, node)
        guard copy.synced >= image.offset else { return fetchNextPiece(key.text, &node) }
        repairs.remove(key)
        // Without a local copy, it is only the log that lists the bytes.
        if copies.contains(key) || !damage.contains(key), damage.remove(key) {
            node.mark(.imageRepaired)
            node.emit(.note(.imageRepaired(key.text)))
        }
        if let writer = copy.waitingWriter, mayWrite(node) {
            reportStored(key.text, copy.lease, copy.synced, isBehind: true, to: writer, &node)
        }
        if image.isComplete, image.length > 0, copies.removeValue(forKey: key) != nil {
            performFileStep(
                .assignName(id: key.text, name: image.name), for: .naming(key.text), &node)
        }
        guard image.holders[localID] ?? 0 < image.offset else {
            // The log already records that this node has every safe byte.
            let isIdle = copy.written == image.offset && copy.waitingWriter == nil
            if isIdle, copy.writeFailures == 0 { copies[key] = nil }
            return
        }
        // During an upload, the writer reports which members have the bytes. This node reports for
        // itself when the upload is complete or paused, or when members have left since.
        let mustReport =
            image.isComplete || isPaused(image, node) || !image.isHeld(by: node.members)
            || !image.isHeld(by: node.remainingMembers)
        // Without a leader, reports would pile up. The next periodic check retries.
        if mustReport, node.hasLeader {
            pendingHolds[key] = Nothing()
            _ = submit(.hold(localID, through: image.offset), key.text, for: .hold(key.text), &node)
        }
    }

    /// True if the upload has made no progress for `imageStallTimeout`.
    private func isPaused(_ image: Image, _ node: AgentContext) -> Bool {
        guard let expiresAt = image.expiresAt else { return false }
        return node.calendarTime + node.configuration.state.uploadExpiry - expiresAt
            >= node.imageStallTimeout
    }

    /// Images that nobody can supply must not hold up the others.
    func mayCopyMore(_ node: AgentContext) -> Bool {
        copies.count - repairs.failedCount + pendingHolds.count
            < node.configuration.limits.imageCopies
    }

    /// Takes on more images as soon as one is done, so that only the disks and links set the pace.
    mutating func continueCatchingUp(_ node: inout AgentContext) {
        let missing = node.state.images.missingCount(at: node.configuration.id)
        guard missing > copies.count + pendingHolds.count, node.isVoter else { return }
        scanMissingImages(&node)
    }

    private mutating func scanMissingImages(_ node: inout AgentContext) {
        let localID = node.configuration.id
        let missing = node.state.images.missingCount(at: localID)
        guard node.hasLeader, volume.isOwn, missing > 0 else { return }
        // Images that nobody can supply stay missing, so this would keep an idle node busy.
        let batches = missing > repairs.failedCount ? 16 : 1
        var images = node.state.images.images(from: missingCursor)
        for _ in 0..<batches * node.imageBatch where mayCopyMore(node) {
            guard let (key, image) = images.next() else {
                missingCursor = TextKey("")
                return
            }
            missingCursor = TextKey(key.text + "\0")
            let isMissing = image.isComplete && image.holders[localID] ?? 0 < image.length
            if isMissing, copies[key] == nil { reconcile(at: key, &node) }
        }
    }

    /// Scans for uploads whose safe bytes this node lacks, or that are on too few members because
    /// some holders have left.
    private mutating func scanUploads(_ node: inout AgentContext) {
        guard node.hasLeader else { return }
        let localID = node.configuration.id
        let remainingMembers = node.remainingMembers
        var uploads = node.state.images.uploads(from: uploadCursor)
        for _ in 0..<16 * node.imageBatch where mayCopyMore(node) {
            guard let key = uploads.next()?.key else {
                uploadCursor = TextKey("")
                return
            }
            uploadCursor = TextKey(key.text + "\0")
            guard let image = node.state.images[key.text] else { continue }
            let isMissing = copies[key] == nil && image.holders[localID] ?? 0 < image.offset
            if isMissing || !image.isHeld(by: remainingMembers) { reconcile(at: key, &node) }
        }
    }

    // MARK: Maintenance

    /// Periodically retries stalled work, and looks for damage.
    public mutating func runPeriodicWork(_ node: inout AgentContext) {
        watchDisk(&node)
        guard node.isVoter, node.session != nil else { return }
        appointFirstCoordinator(&node)
        submitGatheredHolds(&node)
        abortStalledUploads(&node)
        expireReads(&node)
        continueSurvey(&node)
        for id in orphanedFiles.suffix(1 + node.imageBatch / 4) {
            // Ask through the log whether the image exists, because the local state may lag.
            orphanedFiles.removeLast()
            _ = submit(.hold(node.configuration.id, through: 0), id, for: .orphan(id), &node)
        }
        reportDamage(&node)
        scanUploads(&node)
        scanMissingImages(&node)
        var unfinished = copies.elements(from: copyCursor)
        let keys = (0..<node.imageBatch).compactMap { _ in unfinished.next()?.key }
        copyCursor = unfinished.next()?.key ?? TextKey("")
        for key in keys { reconcile(at: key, &node) }
        continueRepairs(&node)
        continueScrub(&node)
    }
}
