// The local copies of images: storing pieces as they arrive, and fetching those that were missed.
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
        // A delayed piece from an earlier lease must not overwrite safe bytes.
        let known = node.state.images[piece.id]
        let lease = max(copies[TextKey(piece.id)]?.lease ?? 0, known?.lease ?? 0)
        guard piece.lease >= lease, known?.isComplete != true else { return }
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
    /// or if the node has restarted and may not yet know which leases have ended.
    private func mayWrite(_ node: AgentContext) -> Bool {
        node.session != nil && pendingWriteBytes < 2 * node.configuration.limits.imageBytes
    }

    private mutating func write(
        _ id: String, _ lease: UInt64, _ offset: UInt64, _ bytes: [UInt8], for writer: NodeID?,
        _ node: inout AgentContext
    ) {
        // List the files first: a new file would hide the loss of the old one.
        listFiles(&node)
        pendingWriteBytes += bytes.count
        performFileStep(
            .write(id: id, offset: offset, bytes),
            for: .copy(
                id: id, lease: lease, offset..<offset + UInt64(bytes.count), writer: writer), &node)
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
            copy.fetchedAt = nil
        } else {
            node.mark(.imageDiskFailed)
            copy.written = copy.synced
            copy.writeFailures += 1
            copy.fetchedAt = node.now
        }
        copies[TextKey(id)] = copy
        if let writer, result == .done {
            reportStored(id, lease, copy.synced, isBehind: false, to: writer, &node)
        }
        reconcile(at: TextKey(id), &node)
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
            reconcile(at: key, &node)
        }
    }

    /// Begins the leases that were granted within a snapshot. Their starts are unknown, so only the
    /// bytes that the log records for this node can be trusted.
    mutating func beginSkippedLeases(_ node: AgentContext) {
        for (key, _) in copies {
            guard let image = node.state.images[key.text] else { continue }
            beginLease(image.lease, of: key, at: image.holders[node.configuration.id] ?? 0)
        }
    }

    /// On a new lease, discards writes beyond the safe prefix and writes still in progress: no
    /// client waits for them any more.
    private mutating func beginLease(_ lease: UInt64, of key: TextKey, at start: UInt64) {
        guard var copy = copies[key], copy.lease < lease else { return }
        copy.lease = lease
        copy.synced = min(copy.synced, start)
        copy.written = copy.synced
        copy.fetchedAt = nil
        copies[key] = copy
    }

    /// Brings the local copy in line with the log: fetches missing safe pieces, reports what this
    /// node holds, and deletes the file of a removed image.
    mutating func reconcile(at key: TextKey, _ node: inout AgentContext) {
        guard let image = node.state.images[key.text] else {
            // This node may not yet have applied the entry that began the upload.
            let applied = node.state.epoch << 40 + node.state.applied.index.rawValue
            guard copies[key]?.lease ?? 0 <= applied else { return }
            if copies.removeValue(forKey: key) != nil || hasListed {
                performFileStep(.remove(id: key.text), &node)
            }
            return
        }
        // Without this check, the report would be repeated for as long as the log is stalled.
        guard !pendingHolds.contains(key) else { return }
        let localID = node.configuration.id
        let copy = copy(of: key.text, node)
        guard copy.synced >= image.offset else { return fetchNextPiece(key.text, &node) }
        if let writer = copy.waitingWriter, mayWrite(node) {
            reportStored(key.text, copy.lease, copy.synced, isBehind: true, to: writer, &node)
        }
        if image.isComplete, image.length > 0, copies.removeValue(forKey: key) != nil {
            performFileStep(.assignName(id: key.text, name: image.name), &node)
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
        return node.clusterTime + node.configuration.state.uploadExpiry - expiresAt
            >= node.imageStallTimeout
    }

    /// Obtains the next safe piece that is missing locally, one at a time. Tries the local file
    /// first, then the other members.
    private mutating func fetchNextPiece(_ id: String, _ node: inout AgentContext) {
        var copy = copy(of: id, node)
        guard copy.written == copy.synced,
            copy.fetchedAt.map({ node.now - $0 >= node.imageStallTimeout }) ?? true,
            let image = node.state.images[id], let (start, piece) = image.piece(at: copy.synced)
        else { return }
        // Limit the bytes in flight, because a node that was down for long may lack many images.
        let maxBytes = UInt64(node.configuration.limits.imageBytes / 4)
        let fetching = copies.reduce(UInt64(0)) { sum, copy in
            // A fetch that timed out is considered lost.
            let isInFlight = copy.value.fetchedAt.map { node.now - $0 < node.imageStallTimeout }
            return sum + (isInFlight == true ? copy.value.fetchBytes : 0)
        }
        guard fetching == 0 || fetching + piece.length <= maxBytes else { return }
        copy.fetchedAt = node.now
        copy.fetchBytes = piece.length
        copies[TextKey(id)] = copy
        performFileStep(
            .read(id: id, offset: start, count: piece.length),
            for: .missing(id: id, start: start, length: piece.length), &node)
    }

    mutating func onFetched(
        _ id: String, _ offset: UInt64, _ bytes: [UInt8], _ node: inout AgentContext
    ) {
        let end = offset + UInt64(bytes.count)
        // Serve the clients that wait for this piece.
        for reader in readers where reader.id == id && (offset..<end).contains(reader.offset) {
            readers.removeAll { $0 == reader }
            serve(reader, bytes, from: offset, &node)
        }
        guard var copy = copies[TextKey(id)], copy.fetchedAt != nil else { return }
        guard !bytes.isEmpty, offset <= copy.synced, end > copy.synced,
            copy.written == copy.synced
        else { return }
        copy.written = end
        copy.hasAnswered = true
        copies[TextKey(id)] = copy
        write(id, copy.lease, offset, bytes, for: nil, &node)
    }

    private func mayCopyMore(_ node: AgentContext) -> Bool {
        copies.count + pendingHolds.count < node.configuration.limits.imageCopies
    }

    /// Scans many images at once while any are missing locally, so that a new member catches up
    /// quickly.
    private mutating func scanMissingImages(_ node: inout AgentContext) {
        let localID = node.configuration.id
        guard node.hasLeader else { return }
        scanUploads(&node)
        guard node.state.images.missingCount(at: localID) > 0 else { return }
        var images = node.state.images.images(from: missingCursor)
        for _ in 0..<16 * node.imageBatch where mayCopyMore(node) {
            guard let (key, image) = images.next() else {
                missingCursor = TextKey("")
                return
            }
            missingCursor = TextKey(key.text + "\0")
            let isMissing = image.isComplete && image.holders[localID] ?? 0 < image.length
            if isMissing, copies[key] == nil { reconcile(at: key, &node) }
        }
    }

    /// Scans for uploads whose safe bytes are on too few members, because some holders have left.
    private mutating func scanUploads(_ node: inout AgentContext) {
        let remainingMembers = node.remainingMembers
        var uploads = node.state.images.uploads(from: uploadCursor)
        for _ in 0..<16 * node.imageBatch where mayCopyMore(node) {
            guard let key = uploads.next()?.key else {
                uploadCursor = TextKey("")
                return
            }
            uploadCursor = TextKey(key.text + "\0")
            if node.state.images[key.text]?.isHeld(by: remainingMembers) == false {
                reconcile(at: key, &node)
            }
        }
    }

    /// True while the read of the last scrubbed piece is outstanding.
    private var isScrubbing: Bool {
        fileOperations.contains { if case .scrub = $0.value { true } else { false } }
    }

    // MARK: Maintenance

    /// Lists the files on disk, once after startup and before the first write.
    mutating func listFiles(_ node: inout AgentContext) {
        guard !hasListed else { return }
        hasListed = true
        performFileStep(.list, for: .listing, &node)
    }

    /// Periodically retries stalled work, and scrubs one piece by checking it against its hash.
    public mutating func runPeriodicWork(_ node: inout AgentContext) {
        guard isActive(node), node.session != nil else { return }
        abortStalledUploads(&node)
        for reader in readers where node.now - reader.since >= node.imageStallTimeout {
            readers.removeAll { $0 == reader }
            reply(.failed(.unavailable), to: reader.connection, &node)
        }
        redirectStalledReads(&node)
        listFiles(&node)
        for id in orphanedFiles.suffix(1 + node.imageBatch / 4) {
            // Ask through the log whether the image exists, because the local state may lag.
            orphanedFiles.removeLast()
            _ = submit(.hold(node.configuration.id, through: 0), id, for: .orphan(id), &node)
        }
        for id in lostFiles.suffix(node.imageBatch) {
            lostFiles.removeLast()
            _ = submit(.lose(node.configuration.id, from: 0), id, for: .loss(id), &node)
        }
        scanMissingImages(&node)
        var unfinished = copies.elements(from: copyCursor)
        let keys = (0..<node.imageBatch).compactMap { _ in unfinished.next()?.key }
        copyCursor = unfinished.next()?.key ?? TextKey("")
        for key in keys { reconcile(at: key, &node) }
        var images = node.state.images.images(from: scrubCursor)
        for _ in 0..<node.imageBatch {
            guard let (key, image) = images.next() else {
                scrubCursor = TextKey("")
                return
            }
            scrubCursor = TextKey(key.text + "\0")
            guard copies[key] == nil else { continue }
            guard image.holders[node.configuration.id] ?? 0 >= image.offset else {
                reconcile(at: key, &node)
                continue
            }
            guard image.isComplete, !isScrubbing else { continue }
            let index = node.prng.int(in: 0..<max(1, image.pieces.count))
            let start = image.pieces.offset(of: index)
            guard image.pieces.indices.contains(index) else { continue }
            performFileStep(
                .read(id: key.text, offset: start, count: image.pieces[index].length),
                for: .scrub(id: key.text, start: start), &node)
            return
        }
    }
}
