// The local copies of images: storing pieces as they arrive, and fetching those that were missed.
extension ImageAgent {
    /// True if the local disk has the image up to `end`.
    func has(_ id: String, through end: UInt64, _ node: NodeCore) -> Bool {
        let known = node.state.images[id]?.holders[node.configuration.id] ?? 0
        return copies[TextKey(id)]?.through ?? known >= end
    }

    private func copy(of id: String, _ node: NodeCore) -> Copy {
        let image = node.state.images[id]
        let known = image?.holders[node.configuration.id] ?? 0
        return copies[TextKey(id)] ?? Copy(turn: image?.turn ?? 0, written: known, through: known)
    }

    /// Stores a piece that a client sent to `writer`, which may be this node.
    mutating func store(_ piece: StoredPiece, for writer: NodeID, _ node: inout NodeCore) {
        // A delayed piece from an earlier lease must not overwrite safe bytes.
        let known = node.state.images[piece.id]
        let turn = max(copies[TextKey(piece.id)]?.turn ?? 0, known?.turn ?? 0)
        guard piece.turn >= turn, known?.isWhole != true else { return }
        begin(piece.turn, of: TextKey(piece.id), at: piece.turnStart)
        var copy = copy(of: piece.id, node)
        copy.turn = piece.turn
        let end = piece.offset + UInt64(piece.bytes.count)
        // A piece that cannot be written now (after a gap, or the disk is slow) is fetched once it
        // is safe.
        guard piece.offset <= copy.written, mayWrite(node) else {
            let isKnown = copy.waitingWriter == writer
            copy.waitingWriter = writer
            copies[TextKey(piece.id)] = copy
            return isKnown ? () : look(at: TextKey(piece.id), &node)
        }
        copy.waitingWriter = nil
        guard end > copy.written else {
            copies[TextKey(piece.id)] = copy
            return tellStored(
                piece.id, piece.turn, copy.through, isBehind: false, to: writer, &node)
        }
        copy.written = end
        copies[TextKey(piece.id)] = copy
        write(piece.id, piece.turn, piece.offset, piece.bytes, for: writer, &node)
    }

    /// False if the disk is so far behind that further pending writes would use too much memory.
    private func mayWrite(_ node: NodeCore) -> Bool {
        writing < 2 * node.configuration.limits.imageBytes
    }

    private mutating func write(
        _ id: String, _ turn: UInt64, _ offset: UInt64, _ bytes: [UInt8], for writer: NodeID?,
        _ node: inout NodeCore
    ) {
        // List the files first: a new file would hide the loss of the old one.
        listFiles(&node)
        writing += bytes.count
        use(
            .write(id: id, offset: offset, bytes),
            for: .copy(
                id: id, turn: turn, offset..<offset + UInt64(bytes.count), writer: writer), &node)
    }

    private mutating func tellStored(
        _ id: String, _ turn: UInt64, _ through: UInt64, isBehind: Bool, to writer: NodeID,
        _ node: inout NodeCore
    ) {
        if writer == node.configuration.id {
            onStored(id, turn, by: writer, through, isBehind, &node)
        } else {
            send(
                .stored(id: id, turn: turn, through: through, isBehind: isBehind), to: writer, &node
            )
        }
    }

    /// Handles the completion or failure of a write.
    mutating func onWritten(
        _ id: String, _ turn: UInt64, _ range: Range<UInt64>, for writer: NodeID?,
        _ result: ImageFileResult, _ node: inout NodeCore
    ) {
        guard var copy = copies[TextKey(id)], copy.turn == turn else { return }
        // Ignore writes that follow a failed one.
        guard range.lowerBound <= copy.through else { return }
        if result == .done {
            copy.through = max(copy.through, range.upperBound)
            copy.misses = 0
            copy.fetchedAt = nil
        } else {
            node.mark(.imageDiskFailed)
            copy.written = copy.through
            copy.misses += 1
            copy.fetchedAt = node.now
        }
        copies[TextKey(id)] = copy
        if let writer, result == .done {
            tellStored(id, turn, copy.through, isBehind: false, to: writer, &node)
        }
        look(at: TextKey(id), &node)
    }

    // MARK: Missing pieces

    /// Handles a change to an image in the log. Safe pieces that are missing locally are usually in
    /// transit, so fetching is left to the next periodic check.
    mutating func changed(_ key: TextKey, _ node: inout NodeCore) {
        let image = node.state.images[key.text]
        if let image { begin(image.turn, of: key, at: image.offset) }
        if image == nil || has(key.text, through: image?.length ?? 0, node) { look(at: key, &node) }
    }

    /// On a new lease, discards writes beyond the safe prefix and writes still in progress: no
    /// client waits for them any more.
    private mutating func begin(_ turn: UInt64, of key: TextKey, at start: UInt64) {
        guard var copy = copies[key], copy.turn < turn else { return }
        copy.turn = turn
        copy.through = min(copy.through, start)
        copy.written = copy.through
        copy.fetchedAt = nil
        copies[key] = copy
    }

    /// Brings the local copy in line with the log: fetches missing safe pieces, reports what this
    /// node holds, and deletes the file of a removed image.
    mutating func look(at key: TextKey, _ node: inout NodeCore) {
        guard let image = node.state.images[key.text] else {
            // This node may not yet have applied the entry that began the upload.
            let applied = node.state.epoch << 40 + node.state.applied.index.rawValue
            guard copies[key]?.turn ?? 0 <= applied else { return }
            if copies.removeValue(forKey: key) != nil || hasListed {
                use(.remove(id: key.text), &node)
            }
            return
        }
        // Without this check, the report would be repeated for as long as the log is stalled.
        guard !claimed.contains(key) else { return }
        let own = node.configuration.id
        // The lease may have begun within a snapshot. Then only the bytes that the log records for
        // this node can be trusted.
        begin(image.turn, of: key, at: image.holders[own] ?? 0)
        let copy = copy(of: key.text, node)
        guard copy.through >= image.offset else { return fill(key.text, &node) }
        if let writer = copy.waitingWriter, mayWrite(node) {
            tellStored(key.text, copy.turn, copy.through, isBehind: true, to: writer, &node)
        }
        if image.isWhole, image.length > 0, copies.removeValue(forKey: key) != nil {
            use(.keep(id: key.text, name: image.name), &node)
        }
        guard image.holders[own] ?? 0 < image.offset else {
            // The log already records that this node has every safe byte.
            let isAtRest = copy.written == image.offset && copy.waitingWriter == nil
            if isAtRest, copy.misses == 0 { copies[key] = nil }
            return
        }
        // During an upload, the writer reports which members have the bytes. This node reports for
        // itself when the upload is complete or paused, or when members have left since.
        let mustTell =
            image.isWhole || isPaused(image, node) || !image.isHeld(by: node.members)
            || !image.isHeld(by: node.stayers)
        // Without a leader, reports would pile up. The next periodic check retries.
        if mustTell, node.raft.leader != nil {
            claimed[key] = Nothing()
            _ = submit(.hold(own, through: image.offset), key.text, for: .hold(key.text), &node)
        }
    }

    /// True if the upload has made no progress for `stallTimeout`.
    private func isPaused(_ image: Image, _ node: NodeCore) -> Bool {
        guard let until = image.until else { return false }
        return node.clusterTime(at: node.now) + Images.life - until >= ImageAgent.patience
    }

    /// Obtains the next safe piece that is missing locally, one at a time. Tries the local file
    /// first, then the other members.
    private mutating func fill(_ id: String, _ node: inout NodeCore) {
        var copy = copy(of: id, node)
        guard copy.written == copy.through,
            copy.fetchedAt.map({ node.now - $0 >= ImageAgent.patience }) ?? true,
            let image = node.state.images[id], let (start, piece) = image.piece(at: copy.through)
        else { return }
        // Limit the bytes in flight, because a node that was down for long may lack many images.
        let most = UInt64(node.configuration.limits.imageBytes / 4)
        let fetching = copies.reduce(UInt64(0)) { sum, copy in
            // A fetch that timed out is considered lost.
            let isUnderWay = copy.value.fetchedAt.map { node.now - $0 < ImageAgent.patience }
            return sum + (isUnderWay == true ? copy.value.fetching : 0)
        }
        guard fetching == 0 || fetching + piece.length <= most else { return }
        copy.fetchedAt = node.now
        copy.fetching = piece.length
        copies[TextKey(id)] = copy
        use(
            .read(id: id, offset: start, count: piece.length),
            for: .missing(id: id, start: start, length: piece.length), &node)
    }

    mutating func onFetched(
        _ id: String, _ offset: UInt64, _ bytes: [UInt8], _ node: inout NodeCore
    ) {
        let end = offset + UInt64(bytes.count)
        // Serve the clients that wait for this piece.
        for reader in readers where reader.id == id && (offset..<end).contains(reader.offset) {
            readers.removeAll { $0 == reader }
            serve(reader, bytes, from: offset, &node)
        }
        guard var copy = copies[TextKey(id)], copy.fetchedAt != nil else { return }
        guard !bytes.isEmpty, offset <= copy.through, end > copy.through,
            copy.written == copy.through
        else { return }
        copy.written = end
        copy.hasAnswered = true
        copies[TextKey(id)] = copy
        write(id, copy.turn, offset, bytes, for: nil, &node)
    }

    /// Scans many images at once while any are missing locally, so that a new member catches up
    /// quickly.
    private mutating func lookForMissing(_ node: inout NodeCore) {
        let own = node.configuration.id
        guard node.raft.leader != nil else { return }
        lookAtUploads(&node)
        guard node.state.images.missingCount(at: own) > 0 else { return }
        var images = node.state.images.images(from: nextMissing)
        for _ in 0..<1_024 where copies.count + claimed.count < ImageAgent.mostCopies {
            guard let (key, image) = images.next() else {
                nextMissing = TextKey("")
                return
            }
            nextMissing = TextKey(key.text + "\0")
            let isMissing = image.isWhole && image.holders[own] ?? 0 < image.length
            if isMissing, copies[key] == nil { look(at: key, &node) }
        }
    }

    /// Scans for uploads whose safe bytes are on too few members, because some holders have left.
    private mutating func lookAtUploads(_ node: inout NodeCore) {
        let stayers = node.stayers
        var uploads = node.state.images.uploads(from: nextUpload)
        for _ in 0..<1_024 where copies.count + claimed.count < ImageAgent.mostCopies {
            guard let key = uploads.next()?.key else {
                nextUpload = TextKey("")
                return
            }
            nextUpload = TextKey(key.text + "\0")
            if node.state.images[key.text]?.isHeld(by: stayers) == false { look(at: key, &node) }
        }
    }

    /// True while the read of the last scrubbed piece is outstanding.
    private var isChecking: Bool {
        files.contains { if case .check = $0.value { true } else { false } }
    }

    // MARK: Maintenance

    /// Lists the files on disk, once after startup and before the first write.
    mutating func listFiles(_ node: inout NodeCore) {
        guard !hasListed else { return }
        hasListed = true
        use(.list, for: .listing, &node)
    }

    /// Periodically retries stalled work, and scrubs one piece by checking it against its hash.
    public mutating func tidy(_ node: inout NodeCore) {
        guard isActive(node), node.session != nil else { return }
        endStalled(&node)
        for reader in readers where node.now - reader.since >= ImageAgent.patience {
            readers.removeAll { $0 == reader }
            reply(.failed(.unavailable), to: reader.connection, &node)
        }
        helpReaders(&node)
        listFiles(&node)
        for id in orphanedLists.suffix(16) {
            // Ask through the log whether the image exists, because the local state may lag.
            orphanedLists.removeLast()
            _ = submit(.hold(node.configuration.id, through: 0), id, for: .stray(id), &node)
        }
        for id in lost.suffix(64) {
            lost.removeLast()
            _ = submit(.lose(node.configuration.id, from: 0), id, for: .loss(id), &node)
        }
        lookForMissing(&node)
        var unfinished = copies.elements(from: nextCopy)
        let keys = (0..<64).compactMap { _ in unfinished.next()?.key }
        nextCopy = unfinished.next()?.key ?? TextKey("")
        for key in keys { look(at: key, &node) }
        var images = node.state.images.images(from: nextChecked)
        for _ in 0..<64 {
            guard let (key, image) = images.next() else {
                nextChecked = TextKey("")
                return
            }
            nextChecked = TextKey(key.text + "\0")
            guard copies[key] == nil else { continue }
            guard image.holders[node.configuration.id] ?? 0 >= image.offset else {
                look(at: key, &node)
                continue
            }
            guard image.isWhole, !isChecking else { continue }
            let place = node.prng.int(in: 0..<max(1, image.pieces.count))
            let start = image.pieces.prefix(place).reduce(0) { $0 + $1.length }
            guard image.pieces.indices.contains(place) else { continue }
            use(
                .read(id: key.text, offset: start, count: image.pieces[place].length),
                for: .check(id: key.text, start: start), &node)
            return
        }
    }
}
