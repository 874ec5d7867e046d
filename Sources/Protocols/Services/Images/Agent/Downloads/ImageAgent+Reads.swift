// Serves clients' reads, from the local file or from other members.
// Changes `readers`, `overdueRead` and the reads in `fileOperations`. Writes no file.
//
// If the local disk hangs, downloads come from the other nodes. The first is delayed by five
// seconds.
extension ImageAgent {
    /// One download of a longer image would displace many others from the driver's cache.
    private static let maxCachedLength: UInt64 = 8 << 20

    /// Reads up to the end of a piece.
    mutating func read(_ reader: Reader, _ node: inout AgentContext) {
        guard let image = node.state.images[reader.id],
            let (start, piece) = image.piece(at: reader.offset)
        else { return reply(.notFound, to: reader.connection, &node) }
        guard overdueRead == nil, has(reader.id, through: start + piece.length, node) else {
            return readFromPeers(for: reader, &node)
        }
        let end = reader.offset + min(reader.count, start + piece.length - reader.offset)
        performFileStep(
            .readPart(
                id: reader.id, reader.offset..<end, of: piece, start: start,
                mayCache: image.offset <= Self.maxCachedLength),
            for: .client(reader, start: start), &node)
    }

    /// Fails the reads that have waited too long for other members, and redirects those that have
    /// waited too long for the local disk. Whichever source returns the piece first serves the client.
    mutating func expireReads(_ node: inout AgentContext) {
        let now = node.now
        let timeout = node.imageStallTimeout
        for reader in takeReaders(where: { now - $0.since >= timeout }) {
            reply(.failed(.unavailable), to: reader.connection, &node)
        }
        for (number, purpose) in fileOperations {
            guard case .client(var reader, let start) = purpose, now - reader.since >= timeout
            else { continue }
            overdueRead = number
            fileOperations[number] = .overdue(reader, start: start)
            reader.since = now
            readFromPeers(for: reader, &node)
        }
    }

    private func serve(
        _ reader: Reader, _ bytes: [UInt8], from start: UInt64, _ node: inout AgentContext
    ) {
        let rest = bytes[Int(reader.offset - start)...].prefix(Int(min(reader.count, 1 << 30)))
        reply(.bytes(Array(rest)), to: reader.connection, &node)
    }

    /// Asks the next member for the piece, because the local one is missing or corrupt. Once all
    /// have been asked, the client waits for a repair.
    mutating func readFromPeers(for waiting: Reader, _ node: inout AgentContext) {
        guard let image = node.state.images[waiting.id],
            let (start, piece) = image.piece(at: waiting.offset)
        else { return reply(.notFound, to: waiting.connection, &node) }
        var reader = waiting
        let unasked = node.copyHolders.reachable.dropLast().filter { !reader.asked.contains($0) }
        let listed = unasked.filter(image.holders(of: start + piece.length).contains)
        if let peer = listed.isEmpty ? unasked.first : listed[node.prng.int(in: listed.indices)] {
            reader.asked.append(peer)
            send(.fetch(id: reader.id, offset: start, count: piece.length), to: peer, &node)
        } else if isUnavailable(reader.id, at: reader.offset, node) {
            return failForDamage(reader, &node)
        } else if reader.asked.isEmpty, volume.status.isRefused {
            return reply(.failed(.unavailable), to: reader.connection, &node)
        }
        readers.append(reader)
    }

    mutating func serveReaders(
        of id: String, _ bytes: [UInt8], from start: UInt64, _ node: inout AgentContext
    ) {
        let range = start..<start + UInt64(bytes.count)
        for reader in takeReaders(where: { $0.id == id && range.contains($0.offset) }) {
            serve(reader, bytes, from: start, &node)
        }
    }

    /// The member has answered without the piece that begins at `start`.
    mutating func redirectReaders(
        of id: String, at start: UInt64, from member: NodeID, _ node: inout AgentContext
    ) {
        guard !readers.isEmpty, let image = node.state.images[id] else { return }
        let affected = takeReaders {
            $0.id == id && $0.asked.last == member && image.piece(at: $0.offset)?.start == start
        }
        for reader in affected { readFromPeers(for: reader, &node) }
    }

    /// Fails the reads of the piece that no connected member has.
    mutating func failReaders(of id: String, _ node: inout AgentContext) {
        guard let range = repairs[TextKey(id)] else { return }
        for reader in takeReaders(where: { $0.id == id && range.contains($0.offset) }) {
            failForDamage(reader, &node)
        }
    }

    private func failForDamage(_ reader: Reader, _ node: inout AgentContext) {
        guard node.clients.isOpen(reader.connection) else { return }
        let error = node.reject(.limit(.damagedData), reader.connection)
        reply(.failed(error), to: reader.connection, &node)
    }

    private mutating func takeReaders(where matches: (Reader) -> Bool) -> [Reader] {
        let taken = readers.filter(matches)
        if !taken.isEmpty { readers.removeAll(where: matches) }
        return taken
    }
}
