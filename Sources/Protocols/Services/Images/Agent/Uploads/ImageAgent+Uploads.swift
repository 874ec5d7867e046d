// The upload path, from a client's pieces to the log entry that makes them safe.
// Changes `uploads`, stores pieces here and on peers, and submits `take` and `add` commands. Also
// passes on clients' reads, and drops the `readers` of a closed connection.
extension ImageAgent {
    package mutating func onRequest(
        _ request: ImageRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) {
        switch request {
        case .append(let id, let offset, let hasChecksum, let isRepetition, let length):
            let kind: Upload.Kind = isRepetition ? .repetition : .append
            guard var upload = newUpload(id, kind, at: offset, hasChecksum, connection, &node)
            else {
                return
            }
            upload.announcedLength = length
            upload.request = submit(
                .take, id, for: .lease(connection), by: node.caller(of: connection), &node)
            uploads[connection] = upload
        case .appendFirst(let id, let lease, let hasChecksum):
            guard let upload = newUpload(id, .first, at: 0, hasChecksum, connection, &node) else {
                return
            }
            uploads[connection] = upload
            onLease(.taken(lease), for: connection, &node)
        case .piece(let bytes, let hash): add(bytes, hash, from: connection, &node)
        case .finish:
            uploads.update(connection) { $0.isFinished = true }
            advanceUpload(connection, &node)
        case .discard: uploads.removeValue(forKey: connection)
        case .read(let id, let offset, let count):
            guard ImagePermissions(of: connection, node)?.mayDownload(id) ?? true else {
                return reply(.failed(.forbidden), to: connection, &node)
            }
            let reader = Reader(
                connection: connection, id: id, offset: offset, count: count, since: node.now)
            read(reader, &node)
        }
    }

    /// Nil if a limit refuses the upload, which the client is then told.
    private func newUpload(
        _ id: String, _ kind: Upload.Kind, at offset: UInt64, _ hasChecksum: Bool,
        _ connection: ConnectionID, _ node: inout AgentContext
    ) -> Upload? {
        let caller = node.configuration.access == .closed ? node.caller(of: connection) : nil
        let budget = node.stateLimit
        let limit = caller == nil ? budget : Reserve.start(limit: budget)
        let error: RequestError
        if uploads.contains(connection) {
            error = .invalidRequest
        } else if hasSmallPieces(id, node), node.state.byteCount >= limit {
            let limit = node.state.byteCount < budget ? .stateShare : node.storageLimit
            error = node.reject(.limit(limit), connection)
        } else if caller != nil,
            uploadCount(of: caller) >= node.configuration.limits.uploadsPerCaller
        {
            error = node.reject(.limit(.uploads), connection)
        } else {
            return Upload(
                id: id, kind: kind, offset: offset, hasChecksum: hasChecksum, caller: caller,
                requiredOwner: ImagePermissions(of: connection, node)?.requiredOwner(of: id),
                initialQuota: node.imageQuota, lastProgressAt: node.now)
        }
        reply(.failed(error), to: connection, &node)
        return nil
    }

    /// True if an image has far more pieces than its size requires. Every piece takes space in the
    /// state, however small it is, so such an upload cannot continue when the state is full. Other
    /// uploads can.
    private func hasSmallPieces(_ id: String, _ node: AgentContext) -> Bool {
        guard let image = node.state.images[id] else { return false }
        let smallest = max(
            1,
            node.configuration.limits.imageBytes
                / (ImageAgent.maxBufferedPieces * ImageAgent.maxSharers))
        return image.pieces.count >= 4 + Int(image.offset) / smallest
    }

    /// Pieces that have arrived are still made safe, so that the client can resume after them.
    public mutating func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext) {
        readers.removeAll { $0.connection == connection }
        guard let upload = uploads[connection] else { return }
        if upload.hasChecksum, !upload.isFinished {
            uploads.removeValue(forKey: connection)
        } else {
            uploads.update(connection) { $0.isFinished = true }
            advanceUpload(connection, &node)
        }
    }

    /// Handles the answer to the request for an upload lease.
    mutating func onLease(
        _ answer: ImageAnswer?, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        guard let upload = uploads[connection] else { return }
        if let owner = upload.requiredOwner,
            node.state.images[upload.id]?.isOwned(by: owner) == false,
            ImagePermissions(of: connection, node)?.actingUser(for: upload.id) == nil
        {
            let needed = Permission(Images.scope, upload.id, isWrite: true)
            let rejection = Rejection.explained(.forbidden, FailureCause(missing: "\(needed)"))
            return end(connection, .failed(node.reject(rejection, connection)), &node)
        }
        if let rejection = ImagePermissions(of: connection, node)?.refusal(ofUpload: upload.id) {
            return end(connection, .failed(node.reject(rejection, connection)), &node)
        }
        switch answer {
        case .taken(let lease)? where upload.kind == .repetition:
            beginRepetition(under: lease, connection, &node)
        case .state(let view)? where upload.kind == .repetition:
            // A complete image grants no lease, and needs none.
            let lease = UploadLease(number: 0, start: view.offset, length: view.length, epoch: 0)
            beginRepetition(under: lease, connection, &node)
        case .taken(let lease)?:
            guard lease.start == upload.offset else {
                return end(connection, .wrongOffset(lease.start), &node)
            }
            uploads.update(connection) { $0.lease = lease }
            guard upload.announcedLength ?? 0 <= lease.length - lease.start else {
                return end(connection, .failed(.invalidRequest), &node)
            }
            requestPiece(connection, &node)
            advanceUpload(connection, &node)
        case .state(let view)? where view.offset != upload.offset:
            end(connection, .wrongOffset(view.offset, isComplete: true), &node)
        // The edge refuses any bytes that follow.
        case .state(let view)?: end(connection, .safe(view.offset, isComplete: true), &node)
        case .absent?: end(connection, .notFound, &node)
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
    mutating func requestPiece(_ connection: ConnectionID, _ node: inout AgentContext) {
        uploads.update(connection) { $0.isThrottled = false }
        let sharers = min(max(sharerCount(of: connection), 8), ImageAgent.maxSharers)
        let count = ImageAgent.maxBufferedPieces * sharers
        let maxBytes = max(1, node.configuration.limits.imageBytes / count)
        let length = lengthOfNextSafePiece(connection, node) ?? maxBytes
        reply(.readyForPiece(length), to: connection, &node)
    }

    mutating func add(
        _ bytes: [UInt8], _ hash: [UInt8], from connection: ConnectionID, _ node: inout AgentContext
    ) {
        guard let upload = uploads[connection], let lease = upload.lease else { return }
        let offset = upload.pieces.last?.end ?? lease.start
        var piece = Upload.Piece(
            offset: offset, length: UInt64(bytes.count), hash: hash, bytes: bytes)
        guard !bytes.isEmpty, piece.end <= lease.length, upload.waitingPiece == nil else {
            return end(connection, .failed(.invalidRequest), &node)
        }
        // No member stores a piece of an image that has been removed or has expired.
        guard let reserved = node.state.images[upload.id]?.reserved else {
            return end(connection, .notFound, &node)
        }
        if let rejection = ImagePermissions(of: connection, node)?.refusal(ofUpload: upload.id) {
            return end(connection, .failed(node.reject(rejection, connection)), &node)
        }
        guard piece.end <= reserved else { return reserveSpace(for: piece, connection, &node) }
        if hash.isEmpty {
            piece.digestOperation = performFileStep(.digest(bytes), for: .digest(connection), &node)
        }
        uploads.update(connection) {
            // Time spent waiting for the client does not count as a stall.
            if $0.bufferedCount == 0 { $0.lastProgressAt = node.now }
            $0.pieces.append(piece)
        }
        if offset >= upload.offset { replicate(piece, of: upload, lease, &node) }
        if upload.bufferedCount + 1 < ImageAgent.maxBufferedPieces {
            requestPiece(connection, &node)
        } else {
            uploads.update(connection) { $0.isThrottled = true }
        }
        if upload.kind != .append { advanceUpload(connection, &node) }
    }

    private mutating func replicate(
        _ piece: Upload.Piece, of upload: Upload, _ lease: UploadLease, _ node: inout AgentContext
    ) {
        // A member that is far behind gets an empty piece, which makes it report its progress. It
        // fetches the bytes once they are safe.
        let window = UInt64(node.configuration.limits.imageBytes / min(2 * uploads.count, 8))
        for peer in node.connectedPeers {
            let isNear = piece.offset <= (upload.stored[peer] ?? upload.offset) + window
            let bytes = isNear ? piece.bytes : []
            send(.store(stored(piece, of: upload, lease, bytes)), to: peer, &node)
        }
        store(stored(piece, of: upload, lease, piece.bytes), for: node.configuration.id, &node)
    }

    private func stored(
        _ piece: Upload.Piece, of upload: Upload, _ lease: UploadLease, _ bytes: [UInt8]
    ) -> StoredPiece {
        StoredPiece(
            id: upload.id, lease: lease.number, leaseStart: upload.offset, offset: piece.offset,
            bytes: bytes)
    }

    mutating func onDigest(
        _ operation: UInt64, _ result: ImageFileResult, for connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        guard case .bytes(_, let hash) = result,
            let index = uploads[connection]?.pieces.lastIndex(where: {
                $0.digestOperation == operation
            })
        else { return }
        uploads.update(connection) { $0.pieces[index].hash = hash }
        advanceUpload(connection, &node)
    }

    /// Records that a member has the image on disk up to `through`.
    mutating func onStored(
        _ id: String, _ lease: UInt64, by member: NodeID, _ through: UInt64, _ isBehind: Bool,
        _ node: inout AgentContext
    ) {
        let found = uploads.first { $0.value.id == id && $0.value.lease?.number == lease }
        guard let (connection, upload) = found, let lease = upload.lease else { return }
        uploads.update(connection) { upload in
            if through > upload.stored[member] ?? 0 {
                upload.stored[member] = through
                upload.lastProgressAt = node.now
            }
        }
        // Resend only if the first missing piece is still in memory; later pieces are useless
        // without it. A piece that is only compared must never be stored.
        let next = upload.pieces.first { $0.offset == through && through >= upload.offset }
        if isBehind, member != node.configuration.id, next?.bytes.isEmpty == false {
            for piece in upload.pieces where piece.offset >= through {
                send(.store(stored(piece, of: upload, lease, piece.bytes)), to: member, &node)
            }
        }
        advanceUpload(connection, &node)
    }

    /// Frees the pieces that a majority has on disk, and resumes a throttled client.
    private mutating func releaseStoredPieces(
        _ connection: ConnectionID, _ node: inout AgentContext
    ) {
        uploads.update(connection) { upload in
            let safe = upload.majorityOffset(node)
            for index in upload.pieces.indices {
                // So a client cannot send faster than its pieces are hashed.
                guard upload.pieces[index].end <= safe, !upload.pieces[index].hash.isEmpty else {
                    break
                }
                upload.pieces[index].bytes = []
            }
        }
        if let upload = uploads[connection], upload.isThrottled, !upload.isFinished,
            upload.bufferedCount < ImageAgent.maxBufferedPieces
        {
            requestPiece(connection, &node)
        }
    }

    /// Submits an entry for the pieces that a majority has on disk, or tells the client that
    /// everything is safe.
    mutating func advanceUpload(_ connection: ConnectionID, _ node: inout AgentContext) {
        compareWithSafePieces(connection, &node)
        releaseStoredPieces(connection, &node)
        guard let upload = uploads[connection], let lease = upload.lease, !upload.isAdding else {
            return
        }
        guard !upload.pieces.isEmpty else {
            guard upload.isFinished, upload.waitingPiece == nil else { return }
            // A repetition without bytes asks how far the upload has come.
            let offset = lease.start == 0 ? upload.offset : lease.start
            return end(connection, .safe(offset, isComplete: offset == lease.length), &node)
        }
        guard !isOvertaken(upload, node) else { return }
        guard !upload.hasChecksum || upload.isFinished else { return }
        guard !upload.hasChecksum || upload.waitingPiece == nil else { return }
        let safe = upload.majorityOffset(node)
        let count = upload.pieces.prefix(Images.maxPiecesPerEntry)
            .prefix { $0.end <= safe && !$0.hash.isEmpty }.count
        guard count > 0 else { return }
        uploads.update(connection) { $0.isAdding = true }
        let added = upload.pieces[..<count]
        let entry = AddedPieces(
            start: added[0].offset,
            pieces: added.map { ImagePiece(length: $0.length, hash: $0.hash) },
            holders: upload.stored.keys.filter {
                upload.stored[$0] ?? 0 >= added[count - 1].end
            }, lease: lease.number, epoch: lease.epoch)
        _ = submit(
            .add(entry), upload.id, for: .add(connection, lease: lease.number, count: count),
            by: upload.caller, &node)
    }

    /// Handles the answer to an `add` command.
    mutating func onAdded(
        _ answer: ImageAnswer?, _ count: Int, for connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        uploads.update(connection) { $0.isAdding = false }
        switch answer {
        case .added(let offset)?:
            uploads.update(connection) { upload in
                upload.pieces.removeFirst(count)
                upload.lease?.start = offset
                upload.lastProgressAt = node.now
            }
            advanceUpload(connection, &node)
        case .otherEpoch(let epoch)?:
            // Resubmit only the entry, not the bytes, and only once there is a coordinator.
            node.mark(.imageEpochPassed)
            uploads.update(connection) { $0.lease?.epoch = epoch }
            if epoch > 0 { advanceUpload(connection, &node) }
        case .superseded? where uploads[connection].map({ isOvertaken($0, node) }) == true:
            advanceUpload(connection, &node)
        case .absent?: end(connection, .notFound, &node)
        default: end(connection, .failed(.unavailable), &node)
        }
    }

    /// Aborts uploads that have stalled because too few members are reachable or have space.
    mutating func abortStalledUploads(_ node: inout AgentContext) {
        let epoch = node.state.images.coordinator?.epoch ?? 0
        for (connection, upload) in uploads {
            // With a checksum, pieces are not added until the end, so they may sit on disk for as
            // long as the client keeps sending.
            let waits = upload.bufferedCount > 0 || upload.isFinished || !upload.hasChecksum
            if upload.bufferedCount > 0, !upload.isAdding, node.state.images[upload.id] == nil {
                end(connection, .notFound, &node)
            } else if waits, !upload.isAdding, hasStalledWinner(upload, node) {
                end(connection, .failed(.unavailable), &node)
            } else if !upload.pieces.isEmpty, waits,
                node.now - upload.lastProgressAt >= node.imageStallTimeout
            {
                let isFull = copies[TextKey(upload.id)]?.writeFailures ?? 0 > 0
                let error = isFull ? node.reject(.limit(.disk), connection) : .unavailable
                end(connection, .failed(error), &node)
            } else if upload.lease?.epoch == 0, epoch > 0 {
                uploads.update(connection) { $0.lease?.epoch = epoch }
                advanceUpload(connection, &node)
            } else if node.now - upload.lastProgressAt >= Upload.shortTimeout {
                advanceUpload(connection, &node)
            }
        }
    }
}
