// The upload path, from a client's pieces to the log entry that makes them safe.
extension ImageAgent {
    mutating func onRequest(
        _ request: ImageRequest, from connection: ConnectionID, _ node: inout NodeCore
    ) {
        switch request {
        case .append(let id, let offset, let isChecked):
            guard !uploads.contains(connection) else {
                return reply(.failed(.invalidRequest), to: connection, &node)
            }
            let caller = node.configuration.access == .closed ? node.caller : nil
            let budget = node.configuration.limits.stateBytes
            let limit = caller == nil ? budget : Reserve.start(limit: budget)
            guard !hasSmallPieces(id, node) || node.state.byteCount < limit else {
                return reply(.failed(.stateFull), to: connection, &node)
            }
            guard caller == nil || uploadCount(of: caller) < ImageAgent.uploadsPerCaller else {
                return reply(.failed(.overloaded), to: connection, &node)
            }
            let request = submit(.take, id, for: .turn(connection), &node)
            uploads[connection] = Upload(
                id: id, request: request, offset: offset, isChecked: isChecked, caller: caller,
                requiredOwner: node.requiredOwner(of: id, for: connection), movedAt: node.now)
        case .piece(let bytes, let hash): add(bytes, hash, from: connection, &node)
        case .finish:
            uploads.update(connection) { $0.isFinished = true }
            goOn(connection, &node)
        case .discard: uploads.removeValue(forKey: connection)
        case .read(let id, let offset, let count):
            let reader = Reader(
                connection: connection, id: id, offset: offset, count: count, since: node.now)
            read(reader, &node)
        }
    }

    /// True if an image has far more pieces than its size requires. Every piece takes space in the
    /// state, however small it is, so such an upload cannot continue when the state is full. Other
    /// uploads can.
    private func hasSmallPieces(_ id: String, _ node: NodeCore) -> Bool {
        guard let image = node.state.images[id] else { return false }
        let smallest = max(
            1,
            node.configuration.limits.imageBytes / (ImageAgent.mostPieces * ImageAgent.mostSharers))
        return image.pieces.count >= 4 + Int(image.offset) / smallest
    }

    /// Pieces that have arrived are still made safe, so that the client can resume after them.
    public mutating func disconnected(_ connection: ConnectionID, _ node: inout NodeCore) {
        readers.removeAll { $0.connection == connection }
        guard let upload = uploads[connection] else { return }
        if upload.isChecked, !upload.isFinished {
            uploads.removeValue(forKey: connection)
        } else {
            uploads.update(connection) { $0.isFinished = true }
            goOn(connection, &node)
        }
    }

    /// Handles the answer to the request for an upload lease.
    mutating func onTurn(
        _ answer: ImageAnswer?, for connection: ConnectionID, _ node: inout NodeCore
    ) {
        guard let upload = uploads[connection] else { return }
        if let owner = upload.requiredOwner,
            node.state.images[upload.id]?.isOwned(by: owner) == false
        {
            return end(connection, .failed(.forbidden), &node)
        }
        switch answer {
        case .taken(let turn)?:
            guard turn.start == upload.offset else {
                return end(connection, .elsewhere(turn.start), &node)
            }
            uploads.update(connection) { $0.turn = turn }
            wantPiece(connection, &node)
            goOn(connection, &node)
        case .state(let view)?:
            let isThere = view.offset == upload.offset
            end(
                connection, isThere ? .safe(view.offset, isWhole: true) : .elsewhere(view.offset),
                &node)
        case .absent?: end(connection, .absent, &node)
        default: end(connection, .failed(.unavailable), &node)
        }
    }

    private func uploadCount(of caller: TextKey?) -> Int {
        uploads.count { $0.value.caller == caller }
    }

    /// The divisor for an upload's share of memory. Memory is split among callers, and each
    /// caller's share among its uploads.
    private func sharerCount(of connection: ConnectionID) -> Int {
        guard let caller = uploads.read(connection, { $0.caller }) ?? nil else {
            return uploads.count
        }
        var callers = OrderedMap<TextKey, Nothing>()
        for (_, upload) in uploads { callers[upload.caller ?? caller] = Nothing() }
        return callers.count * uploadCount(of: caller)
    }

    /// Lets the client send its next piece. The more uploads there are, the smaller the pieces.
    private mutating func wantPiece(_ connection: ConnectionID, _ node: inout NodeCore) {
        uploads.update(connection) { $0.isHeldBack = false }
        let sharers = min(max(sharerCount(of: connection), 8), ImageAgent.mostSharers)
        let count = ImageAgent.mostPieces * sharers
        reply(
            .wantsPiece(max(1, node.configuration.limits.imageBytes / count)), to: connection, &node
        )
    }

    private mutating func add(
        _ bytes: [UInt8], _ hash: [UInt8], from connection: ConnectionID, _ node: inout NodeCore
    ) {
        guard let upload = uploads[connection], let turn = upload.turn else { return }
        let offset = upload.pieces.last?.end ?? turn.start
        let piece = Upload.Piece(
            offset: offset, length: UInt64(bytes.count), hash: hash, bytes: bytes)
        guard !bytes.isEmpty, piece.end <= turn.length else {
            return end(connection, .failed(.invalidRequest), &node)
        }
        uploads.update(connection) {
            // Time spent waiting for the client does not count as a stall.
            if $0.heldCount == 0 { $0.movedAt = node.now }
            $0.pieces.append(piece)
        }
        // A member that is far behind gets an empty piece, which makes it report its progress. It
        // fetches the bytes once they are safe.
        let window = UInt64(node.configuration.limits.imageBytes / 8)
        for peer in node.peering.accepted {
            let isNear = offset <= (upload.stored[peer] ?? upload.offset) + window
            send(.store(stored(piece, of: upload, turn, isNear ? bytes : [])), to: peer, &node)
        }
        store(stored(piece, of: upload, turn, bytes), for: node.configuration.id, &node)
        if upload.heldCount + 1 < ImageAgent.mostPieces {
            wantPiece(connection, &node)
        } else {
            uploads.update(connection) { $0.isHeldBack = true }
        }
    }

    private func stored(
        _ piece: Upload.Piece, of upload: Upload, _ turn: ImageTurn, _ bytes: [UInt8]
    ) -> StoredPiece {
        StoredPiece(
            id: upload.id, turn: turn.number, turnStart: upload.offset, offset: piece.offset,
            bytes: bytes)
    }

    /// Records that a member has the image on disk up to `through`.
    mutating func onStored(
        _ id: String, _ turn: UInt64, by member: NodeID, _ through: UInt64, _ isBehind: Bool,
        _ node: inout NodeCore
    ) {
        let found = uploads.first { $0.value.id == id && $0.value.turn?.number == turn }
        guard let (connection, upload) = found, let turn = upload.turn else { return }
        uploads.update(connection) { upload in
            if through > upload.stored[member] ?? 0 {
                upload.stored[member] = through
                upload.movedAt = node.now
            }
        }
        // Resend only if the first missing piece is still in memory; later pieces are useless
        // without it.
        let next = upload.pieces.first { $0.offset == through }
        if isBehind, member != node.configuration.id, next?.bytes.isEmpty == false {
            for piece in upload.pieces where piece.offset >= through {
                send(.store(stored(piece, of: upload, turn, piece.bytes)), to: member, &node)
            }
        }
        goOn(connection, &node)
    }

    /// Frees the pieces that a majority has on disk, and resumes a throttled client.
    private mutating func makeRoom(_ connection: ConnectionID, _ node: inout NodeCore) {
        uploads.update(connection) { upload in
            let safe = upload.through(node)
            for place in upload.pieces.indices where upload.pieces[place].end <= safe {
                upload.pieces[place].bytes = []
            }
        }
        if let upload = uploads[connection], upload.isHeldBack, !upload.isFinished,
            upload.heldCount < ImageAgent.mostPieces
        {
            wantPiece(connection, &node)
        }
    }

    /// Submits an entry for the pieces that a majority has on disk, or tells the client that
    /// everything is safe.
    mutating func goOn(_ connection: ConnectionID, _ node: inout NodeCore) {
        makeRoom(connection, &node)
        guard let upload = uploads[connection], let turn = upload.turn, !upload.isAdding else {
            return
        }
        guard !upload.pieces.isEmpty else {
            if upload.isFinished {
                end(connection, .safe(turn.start, isWhole: turn.start == turn.length), &node)
            }
            return
        }
        guard !upload.isChecked || upload.isFinished else { return }
        let safe = upload.through(node)
        let count = upload.pieces.prefix(Images.mostPieces).prefix { $0.end <= safe }.count
        guard count > 0 else { return }
        uploads.update(connection) { $0.isAdding = true }
        let added = upload.pieces[..<count]
        let entry = AddedPieces(
            start: added[0].offset,
            pieces: added.map { ImagePiece(length: $0.length, hash: $0.hash) },
            holders: upload.stored.keys.filter {
                upload.stored[$0] ?? 0 >= added[count - 1].end
            }, turn: turn.number, epoch: turn.epoch)
        let caller = exchange(&node.caller, with: upload.caller)
        defer { node.caller = caller }
        _ = submit(
            .add(entry), upload.id, for: .add(connection, turn: turn.number, count: count), &node)
    }

    /// Handles the answer to an `add` command.
    mutating func onAdded(
        _ answer: ImageAnswer?, _ count: Int, for connection: ConnectionID, _ node: inout NodeCore
    ) {
        uploads.update(connection) { $0.isAdding = false }
        switch answer {
        case .added(let offset)?:
            uploads.update(connection) { upload in
                upload.pieces.removeFirst(count)
                upload.turn?.start = offset
                upload.movedAt = node.now
            }
            goOn(connection, &node)
        case .otherEpoch(let epoch)?:
            // Resubmit only the entry, not the bytes, and only once there is a coordinator.
            node.mark(.imageEpochPassed)
            uploads.update(connection) { $0.turn?.epoch = epoch }
            if epoch > 0 { goOn(connection, &node) }
        case .absent?: end(connection, .absent, &node)
        default: end(connection, .failed(.unavailable), &node)
        }
    }

    /// Aborts uploads that have stalled because too few members are reachable or have space.
    mutating func endStalled(_ node: inout NodeCore) {
        let epoch = node.state.images.coordinator?.epoch ?? 0
        for (connection, upload) in uploads {
            // With a checksum, pieces are not added until the end, so they may sit on disk for as
            // long as the client keeps sending.
            let waits = upload.heldCount > 0 || upload.isFinished || !upload.isChecked
            if !upload.pieces.isEmpty, waits, node.now - upload.movedAt >= ImageAgent.patience {
                let isFull = copies[TextKey(upload.id)]?.misses ?? 0 > 0
                end(connection, .failed(isFull ? .stateFull : .unavailable), &node)
            } else if upload.turn?.epoch == 0, epoch > 0 {
                uploads.update(connection) { $0.turn?.epoch = epoch }
                goOn(connection, &node)
            } else if node.now - upload.movedAt >= Upload.shortPatience {
                goOn(connection, &node)
            }
        }
    }

    // MARK: Reading

    /// Reads the entire piece, so that it can be verified against its hash.
    mutating func read(_ reader: Reader, _ node: inout NodeCore) {
        guard let (start, piece) = node.state.images[reader.id]?.piece(at: reader.offset) else {
            return reply(.absent, to: reader.connection, &node)
        }
        guard overdue == nil, has(reader.id, through: start + piece.length, node) else {
            return askOthers(for: reader, &node)
        }
        use(
            .read(id: reader.id, offset: start, count: piece.length),
            for: .client(reader, start: start), &node)
    }

    /// Redirects reads that have waited too long for the local disk to other members. Whichever
    /// source returns the piece first serves the client.
    mutating func helpReaders(_ node: inout NodeCore) {
        for (number, purpose) in files {
            guard case .client(var reader, let start) = purpose,
                node.now - reader.since >= ImageAgent.patience
            else { continue }
            overdue = number
            let length = node.state.images[reader.id]?.piece(at: start)?.piece.length ?? 0
            files[number] = .missing(id: reader.id, start: start, length: length)
            reader.since = node.now
            askOthers(for: reader, &node)
        }
    }

    func serve(
        _ reader: Reader, _ bytes: [UInt8], from start: UInt64, _ node: inout NodeCore
    ) {
        let rest = bytes[Int(reader.offset - start)...].prefix(Int(min(reader.count, 1 << 30)))
        reply(.bytes(Array(rest)), to: reader.connection, &node)
    }

    /// Serves a read from another member, because the local piece is missing or corrupt.
    mutating func askOthers(for reader: Reader, _ node: inout NodeCore) {
        guard let (start, piece) = node.state.images[reader.id]?.piece(at: reader.offset) else {
            return reply(.absent, to: reader.connection, &node)
        }
        readers.append(reader)
        ask(for: reader.id, start, piece.length, &node)
    }

    /// Requests the piece from a member that has it.
    mutating func ask(
        for id: String, _ start: UInt64, _ length: UInt64, _ node: inout NodeCore
    ) {
        let holders = node.state.images[id]?.holders(of: start + length) ?? []
        let able = node.peering.accepted.filter(holders.contains)
        guard !able.isEmpty else {
            // Release the fetch budget, so that this image does not block others.
            copies.update(TextKey(id)) { $0.fetching = 0 }
            return
        }
        var peer = able[node.prng.int(in: 0..<able.count)]
        copies.update(TextKey(id)) { copy in
            // Stay with a member that answers; otherwise try the next one.
            if let last = copy.asked, let place = able.firstIndex(of: last) {
                peer = copy.hasAnswered ? last : able[(place + 1) % able.count]
            }
            copy.asked = peer
            copy.hasAnswered = false
        }
        send(.ask(id: id, offset: start, count: length), to: peer, &node)
    }
}
