/// The tag byte of a peer message. `hello` and those from `images` on are not Raft messages.
package enum PeerMessageKind: UInt8 {
    case hello = 0
    case preVoteRequest
    case preVoteResponse
    case voteRequest
    case voteResponse
    case append
    case appendMatched
    case appendRejected
    case heartbeat
    case heartbeatResponse
    case snapshotChunk
    case snapshotWants
    case snapshotInstalled
    case timeoutNow
    case forward
    case readRequest
    case readResponse
    case readRefused
    case leaseRequest
    case leaseResponse
    case images
    case assignID
    case removed
    case signal
    case diskBudget = 32
    case blockRequest
    case blocks
    case snapshotRequest = 40
    case applied
    case blocksUnavailable
    case repairRequest = 50
    case repairReply
    case deliveries
    case clusterStatus
    case retirementReport
    case restoredHello = 60
    case clock
}

extension RaftMessage: Writable {
    public func write(to writer: inout ByteWriter) {
        func put<A: Writable, B: Writable, C: Writable>(
            _ kind: PeerMessageKind, _ a: A = Nothing(), _ b: B = Nothing(), _ c: C = Nothing()
        ) {
            writer.write(byte: kind.rawValue)
            writer.write(UInt64(group.rawValue))
            writer.write(term.rawValue)
            writer.write(fields: a, b, c)
        }
        switch body {
        case .preVoteRequest(let request): put(.preVoteRequest, request)
        case .preVoteResponse(let granted): put(.preVoteResponse, granted)
        case .voteRequest(let request): put(.voteRequest, request)
        case .voteResponse(let granted): put(.voteResponse, granted)
        case .append(let request): put(.append, request)
        case .appendResponse(.matched(let index)): put(.appendMatched, index)
        case .appendResponse(.rejected(let previous, let hint)):
            put(.appendRejected, previous, hint)
        case .heartbeat(let commit, let round): put(.heartbeat, commit, round)
        case .heartbeatResponse(let round): put(.heartbeatResponse, round)
        case .snapshotChunk(let chunk): put(.snapshotChunk, chunk)
        case .snapshotResponse(.wants(let number, let index)):
            put(.snapshotWants, UInt64(number), index)
        case .snapshotResponse(.installed(let index)): put(.snapshotInstalled, index)
        case .timeoutNow: put(.timeoutNow)
        case .forward(let kind, let payload): put(.forward, kind, payload)
        case .readRequest(let read, nil): put(.readRequest, read)
        case .readRequest(let read, let leaseRequestedAt?):
            put(.leaseRequest, read, leaseRequestedAt)
        case .readResponse(let read, nil, _): put(.readRefused, read)
        case .readResponse(let read, let index?, nil): put(.readResponse, read, index)
        case .readResponse(let read, let index?, let until?):
            put(.leaseResponse, read, index, until)
        }
    }

    /// Decodes the bytes after the tag.
    package init(_ kind: PeerMessageKind, from reader: inout ByteReader) throws(DecodeError) {
        let group = try GroupID(from: &reader)
        let term: Term = try reader.read()
        let body = try Self.body(of: kind, from: &reader)
        if case .append(let request) = body, let last = request.entries.last {
            guard last.term <= term else { throw .malformed }
        }
        if case .snapshotChunk(let chunk) = body, chunk.point.term > term {
            throw .malformed
        }
        self.init(group: group, term: term, body: body)
    }

    private static func body(
        of kind: PeerMessageKind, from reader: inout ByteReader
    ) throws(DecodeError) -> RaftMessage.Body {
        switch kind {
        case .hello, .images, .assignID, .removed, .signal, .diskBudget, .deliveries, .blockRequest,
            .repairRequest, .repairReply, .blocks, .restoredHello, .clock,
            .snapshotRequest, .applied, .blocksUnavailable, .clusterStatus, .retirementReport:
            throw .malformed
        case .preVoteRequest: return .preVoteRequest(try reader.read())
        case .preVoteResponse: return .preVoteResponse(granted: try reader.flag())
        case .voteRequest: return .voteRequest(try reader.read())
        case .voteResponse: return .voteResponse(granted: try reader.flag())
        case .append: return .append(try reader.read())
        case .appendMatched: return .appendResponse(.matched(try reader.read()))
        case .appendRejected:
            return .appendResponse(
                .rejected(previous: try reader.read(), hint: try reader.read()))
        case .heartbeat:
            return .heartbeat(commit: try reader.read(), round: try reader.read())
        case .heartbeatResponse: return .heartbeatResponse(round: try reader.number())
        case .snapshotChunk: return .snapshotChunk(try reader.read())
        case .snapshotWants:
            let number = try reader.count(limit: SnapshotChunk.maximumCount)
            return .snapshotResponse(.wants(number: number, of: try reader.read()))
        case .snapshotInstalled: return .snapshotResponse(.installed(try reader.read()))
        case .timeoutNow: return .timeoutNow
        case .forward: return .forward(kind: try reader.read(), payload: try reader.read())
        case .readRequest: return .readRequest(try reader.read())
        case .readResponse:
            return .readResponse(try reader.read(), index: try LogIndex(from: &reader))
        case .leaseRequest:
            return .readRequest(try reader.read(), leaseRequestedAt: try Instant(from: &reader))
        case .leaseResponse:
            return .readResponse(
                try reader.read(), index: try LogIndex(from: &reader),
                until: try Instant(from: &reader))
        case .readRefused: return .readResponse(try reader.read(), index: nil)
        }
    }
}

extension EntryKind: WireCase {}

extension SnapshotPoint: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(index.rawValue)
        writer.write(term.rawValue)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(index: try reader.read(), term: try reader.read())
    }
}

extension VoteRequest: Wire {
    /// Writes the last entry and one byte of flags.
    public func write(to writer: inout ByteWriter) {
        last.write(to: &writer)
        writer.write(byte: (transfer ? 1 : 0) | (isInRepair ? 2 : 0))
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let last: SnapshotPoint = try reader.read()
        let flags = try reader.byte()
        guard flags < 4 else { throw .malformed }
        self.init(last: last, transfer: flags & 1 != 0, isInRepair: flags & 2 != 0)
    }
}

extension ReadID: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(fields: boot, sequence) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(boot: try reader.read(), sequence: try reader.read())
    }
}

extension AppendRequest: Wire {
    /// Omits the entries' indexes, which follow from `previous`.
    public func write(to writer: inout ByteWriter) {
        // The overhead in an entry's `size` covers its three varints and its kind.
        let limit = entries.reduce(4 * ByteCursor.varintLimit) { $0 + $1.size }
        writer.bytes.append(atMost: limit) { cursor in
            cursor.put(varint: previous.index.rawValue)
            cursor.put(varint: previous.term.rawValue)
            cursor.put(varint: commit.rawValue)
            cursor.put(varint: UInt64(entries.count))
            for entry in entries {
                let stamp = entry.stamp.nanoseconds
                cursor.put(varint: entry.term.rawValue)
                cursor.put(varint: UInt64(bitPattern: stamp << 1 ^ stamp >> 63))  // Zigzag.
                cursor.put(byte: entry.kind.rawValue)
                cursor.put(varint: UInt64(entry.payload.count))
                cursor.put(entry.payload)
            }
        }
    }

    /// Entries whose terms decrease are malformed.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        let previous: SnapshotPoint = try reader.read()
        let commit: LogIndex = try reader.read()
        // An entry takes at least four bytes, which bounds the count before memory is reserved.
        let count = try reader.count(limit: reader.remaining / 4)
        var entries: [Entry] = []
        entries.reserveCapacity(count)
        var last = previous
        for _ in 0..<count {
            let term: Term = try reader.read()
            guard term >= last.term else { throw .malformed }
            last = SnapshotPoint(index: last.index.next, term: term)
            entries.append(
                Entry(
                    index: last.index, term: term, stamp: try reader.read(),
                    kind: try reader.read(), payload: try reader.byteString()))
        }
        self.init(previous: previous, commit: commit, entries: entries)
    }
}

extension SnapshotChunk: Wire {
    /// The maximum number of chunks in a snapshot. A large value gets its own chunk, so many chunks
    /// are small.
    package static let maximumCount = 1 << 24

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: point, UInt64(number), UInt64(count), bytes)
    }

    /// Enforces the limits on chunk size and count.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            point: try reader.read(), number: try reader.count(limit: SnapshotChunk.maximumCount),
            count: try reader.count(limit: SnapshotChunk.maximumCount),
            bytes: try reader.byteString(limit: Snapshot.maximumChunk))
        guard number < count else { throw .malformed }
    }
}
