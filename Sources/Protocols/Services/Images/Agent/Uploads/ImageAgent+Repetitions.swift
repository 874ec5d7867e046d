// The attempts of a `POST` with an idempotency key all get one image, but their bodies may differ. An
// attempt succeeds only if the image begins with its whole body, whichever attempt has stored it.
//
//     safe      │ a │ b │
//     body      │ a │ b │ c │      a and b are compared by their hashes, and c is added
//     body      │ a │ x │ c │      refused
//
// `Upload-Checksum` cannot identify an attempt: most requests have none, and the libraries repeat a
// `POST` without its body.
//
// A body that is shorter than the safe bytes is refused too, unless it ends where a piece does. An
// attempt with bytes for an image that was deleted meanwhile gets 404.
//
// Changes `uploads`, and advances or ends them.
extension ImageAgent {
    /// Goes back to the first byte. The lease keeps earlier attempts from adding more meanwhile.
    mutating func beginRepetition(
        under lease: UploadLease, _ connection: ConnectionID, _ node: inout AgentContext
    ) {
        uploads.update(connection) {
            $0.offset = lease.start
            $0.lease = lease
            $0.lease?.start = 0
        }
        requestPiece(connection, &node)
        advanceUpload(connection, &node)
    }

    /// The length that the client's next piece needs, if it will be compared with a safe one.
    func lengthOfNextSafePiece(_ connection: ConnectionID, _ node: AgentContext) -> Int? {
        guard let upload = uploads[connection], upload.kind != .append,
            let offset = upload.pieces.last?.end ?? upload.lease?.start,
            let (start, piece) = node.state.images[upload.id]?.piece(at: offset)
        else { return nil }
        return Int(start + piece.length - offset)
    }

    /// True if a later request holds the lease. It may be an attempt with the same bytes, so this one
    /// waits for them to become safe, as it would for its own.
    func isOvertaken(_ upload: Upload, _ node: AgentContext) -> Bool {
        guard upload.kind != .append, let own = upload.lease?.number else { return false }
        return node.state.images[upload.id]?.lease ?? 0 > own
    }

    /// Their pieces become safe through another attempt's entries, for which they get no answer.
    mutating func advanceOvertakenUploads(of id: String, _ node: inout AgentContext) {
        for (connection, upload) in uploads where upload.id == id && isOvertaken(upload, node) {
            advanceUpload(connection, &node)
        }
    }

    /// True if an overtaken upload waits in vain. The attempt that took its lease may have been refused.
    func hasStalledWinner(_ upload: Upload, _ node: AgentContext) -> Bool {
        guard let next = upload.pieces.first, !next.hash.isEmpty else { return false }
        return isOvertaken(upload, node) && node.now - upload.lastProgressAt >= Upload.shortTimeout
    }

    /// Drops the pieces that another attempt has made safe, and ends the upload if one differs.
    mutating func compareWithSafePieces(_ connection: ConnectionID, _ node: inout AgentContext) {
        while let upload = uploads[connection], upload.kind != .append, !upload.isAdding,
            let own = upload.pieces.first, !own.hash.isEmpty,
            let safe = node.state.images[upload.id]?.piece(at: own.offset)?.piece
        {
            guard own.length == safe.length, own.hash == safe.hash else {
                // Concurrent attempts may have cut the same bytes into different pieces.
                let differs = own.offset < upload.offset || own.length == safe.length
                return end(connection, .failed(differs ? .invalidContent : .unavailable), &node)
            }
            uploads.update(connection) {
                $0.pieces.removeFirst()
                $0.lease?.start = own.end
                $0.lastProgressAt = node.now
            }
        }
    }
}
