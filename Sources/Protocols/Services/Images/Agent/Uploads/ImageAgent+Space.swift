// A piece beyond the reserved bytes of its upload stays in memory until the log has reserved space for
// it. See `ImageSpace`.
// Changes `uploads` and submits `reserve`; the answer continues or ends the upload.
extension ImageAgent {
    /// The client sends nothing more meanwhile, because it is not asked for another piece.
    mutating func reserveSpace(
        for piece: Upload.Piece, _ connection: ConnectionID, _ node: inout AgentContext
    ) {
        guard let upload = uploads[connection] else { return }
        let number = submit(
            .reserve(through: piece.end, quota: quota(for: upload, node)), upload.id,
            for: .reserve(connection), by: upload.caller, &node)
        uploads.update(connection) {
            $0.request = number
            $0.waitingPiece = piece
        }
    }

    /// Bytes that are written but not safe, as all are before a checksum is verified, make a disk look
    /// smaller. They are reserved too, and must not count twice against their own upload.
    private func quota(for upload: Upload, _ node: AgentContext) -> UInt64? {
        let current = node.imageQuota
        guard current > 0 else { return nil }
        let pending = (upload.pieces.last?.end ?? 0) - (upload.pieces.first?.offset ?? 0)
        return max(current, min(current + pending, upload.initialQuota))
    }

    /// Handles the answer to a `reserve` command.
    mutating func onReserved(
        _ answer: ImageAnswer?, for connection: ConnectionID, _ node: inout AgentContext
    ) {
        guard let piece = uploads[connection]?.waitingPiece else { return }
        switch answer {
        case .noted?:
            uploads.update(connection) { $0.waitingPiece = nil }
            add(piece.bytes, piece.hash, from: connection, &node)
            advanceUpload(connection, &node)
        case .overQuota?:
            end(connection, .failed(node.reject(.limit(.imageQuota), connection)), &node)
        case .absent?: end(connection, .notFound, &node)
        default: end(connection, .failed(.unavailable), &node)
        }
    }
}
