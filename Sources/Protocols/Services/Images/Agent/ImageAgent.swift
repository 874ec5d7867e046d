/// A node's local part of the image service: receives pieces from clients, replicates them to the
/// disks of all members, and serves reads.
///
/// ```
/// client ──piece──► node 2 ──store──► its own disk, nodes 1 and 3
///                     │ ◄──stored──── a majority
///                     └─ add: this range is on these nodes ──► the log ──► the client continues
/// ```
///
/// A member that missed pieces fetches them once the log records them as safe. Each piece is
/// verified against its hash before it is sent. Like blocks, pieces are read by a `Scrub`, and found
/// again by `Repairs`.
///
/// It changes the replicated state only by submitting commands, and the disk only by file effects. This
/// file has its state, and routes messages and results to the extension that waits for them.
public struct ImageAgent: Equatable, Sendable {
    /// An upload in progress on one connection.
    struct Upload: Equatable, Sendable {
        struct Piece: Equatable, Sendable {
            let offset: UInt64
            let length: UInt64
            /// Empty while it is being computed.
            var hash: [UInt8]
            /// Empty once the hash is known and a majority has them on disk.
            var bytes: [UInt8]
            /// The file operation that computes the hash.
            var digestOperation: UInt64?
            var end: UInt64 { offset + length }
        }

        enum Kind: Equatable, Sendable {
            case append
            /// The body of the request that has created the image.
            case first
            /// The body of a repetition of that request.
            case repetition
        }

        let id: String
        let kind: Kind
        /// The last command that has requested the lease or space. The client may begin another upload
        /// on the same connection before it is answered.
        var request: UInt64?
        /// The offset from which pieces are stored. A repetition compares those before it.
        var offset: UInt64
        /// The number of bytes that the client has announced, if any.
        var announcedLength: UInt64?
        /// No piece is added until the client has sent all of them and the checksum matches.
        let hasChecksum: Bool
        /// The client's identity, if access is `closed`.
        let caller: TextKey?
        /// The caller, if it may upload only to its own images.
        let requiredOwner: TextKey?
        /// The node's quota when the request began; 0 means no limit.
        let initialQuota: UInt64
        /// Nil until the node may add pieces. Its start advances to the first of `pieces`.
        var lease: UploadLease?
        /// The consecutive pieces that are not yet in the log.
        var pieces: [Piece] = []
        /// The piece after those, while the log reserves space for it.
        var waitingPiece: Piece?
        /// The offset up to which each member has the image on disk.
        var stored = SortedMap<NodeID, UInt64>()
        /// An `add` entry for the first pieces is in flight.
        var isAdding = false
        /// The client must wait before it sends the next piece.
        var isThrottled = false
        var isFinished = false
        /// When the upload last made progress.
        var lastProgressAt: Instant

        /// The offset up to which a majority has the image on disk. While members are leaving, a
        /// majority of the remaining members is required as well, unless that stalls the upload for
        /// `shortTimeout`.
        func majorityOffset(_ node: AgentContext) -> UInt64 {
            func majorityOffset(_ members: [NodeID]) -> UInt64 {
                members.map { stored[$0] ?? 0 }.sorted(by: >)[members.count / 2]
            }
            let all = majorityOffset(node.members)
            return node.now - lastProgressAt < Upload.shortTimeout
                ? min(all, majorityOffset(node.remainingMembers)) : all
        }
        static let shortTimeout = Interval.seconds(1)
        /// How many pieces are in memory.
        var bufferedCount: Int { pieces.reversed().prefix { !$0.bytes.isEmpty }.count }
    }

    /// The local copy of an image that is being written.
    struct LocalCopy: Equatable, Sendable {
        var lease: UInt64 = 0
        /// The offset up to which writes have been issued.
        var written: UInt64
        /// The offset up to which the bytes are on disk.
        var synced: UInt64
        /// The member whose pieces this node could not store. It is notified when this node has
        /// caught up.
        var waitingWriter: NodeID?
        /// After a failed write, nothing is fetched before this time.
        var retryAt = Instant.zero
        /// The number of consecutive failed writes.
        var writeFailures = 0

        /// Forgets everything but the lease and the bytes before `offset`.
        mutating func restart(at offset: UInt64) {
            self = LocalCopy(lease: lease, written: offset, synced: offset)
        }
    }

    /// Why a file operation was started.
    enum FilePurpose: Equatable, Sendable {
        /// A write of bytes that `writer` received under this lease; `writer` is nil for fetched
        /// bytes.
        case copy(id: String, lease: UInt64, Range<UInt64>, writer: NodeID?)
        case digest(ConnectionID)
        case client(Reader, start: UInt64)
        /// A read for a client that has been sent on to other members.
        case overdue(Reader, start: UInt64)
        case member(NodeID, id: String, offset: UInt64)
        case scrub(id: String, start: UInt64)
        /// A read of a missing piece, which may be on disk after all if the disk was only
        /// temporarily unreadable.
        case missing(id: String, start: UInt64)
        case probe(String)
        case naming(String)
        case listing
        case diskTest
        case inspection
        case claim
        case nothing
    }

    /// A client's pending read.
    struct Reader: Equatable, Sendable {
        let connection: ConnectionID
        let id: String
        let offset: UInt64
        let count: UInt64
        /// When the read was issued to the local disk or, later, to other members.
        var since: Instant
        /// The members that have been asked for its piece, in that order.
        var asked: [NodeID] = []
    }

    /// Why a command was submitted.
    enum CommandPurpose: Equatable, Sendable {
        case lease(ConnectionID)
        case reserve(ConnectionID)
        case add(ConnectionID, lease: UInt64, count: Int)
        /// Checks whether the image of an unknown file exists.
        case orphan(String)
        /// Reports that this node has lost an image.
        case loss(String, from: UInt64)
        /// Reports that this node has all safe bytes of an image.
        case hold(String)
        case other
    }

    var bully: Bully
    var uploads = OrderedMap<ConnectionID, Upload>()
    var copies = OrderedMap<TextKey, LocalCopy>()
    /// Images for which this node has submitted a `hold` that is not yet applied.
    var pendingHolds = OrderedMap<TextKey, Nothing>()
    /// Uploaded images whose `hold` waits to share an entry with others.
    var gatheredHolds: [TextKey] = []
    var fileOperations = OrderedMap<UInt64, FilePurpose>()
    /// Those that repairs have started, with the bytes that each holds in memory.
    var repairOperations = SortedMap<UInt64, Int>()
    /// The number of bytes waiting to be written to the local disk.
    var pendingWriteBytes = 0
    private var lastFileOperation: UInt64 = 0
    private(set) var pendingCommands = OrderedMap<UInt64, CommandPurpose>()
    /// Clients that wait for a piece from another member.
    var readers: [Reader] = []
    /// The last client read that timed out. The local disk is considered hung until it completes.
    var overdueRead: UInt64?
    /// The pending command that appoints this node.
    var appointing: UInt64?
    /// The log has appointed this node since it won the election.
    var wasAppointed = false
    /// The next entry of `copies` to reconcile.
    var copyCursor = TextKey("")
    /// Where the scans for missing images and under-replicated uploads continue.
    var missingCursor = TextKey("")
    var uploadCursor = TextKey("")
    /// The files have been compared with what the log records for this node.
    var hasListed = false
    /// The node has had a session, so its state is no older than its files.
    var hasReplayedLog = false
    /// Files that belong to no known image.
    var orphanedFiles: [String] = []
    package internal(set) var scrub: Scrub
    var scan = ImageScan()
    var survey = ImageSurvey()
    package internal(set) var volume = ImageVolume()
    var damage = ImageDamage()
    var disk = ImageDiskHealth()
    /// For each image in `copies` that waits for a safe piece, the range of that piece.
    var repairs = Repairs<TextKey, Range<UInt64>>()

    /// The maximum number of pieces that one upload keeps in memory.
    static let maxBufferedPieces = 4
    /// Memory is shared among at most this many uploads; beyond that, pieces get no smaller.
    static let maxSharers = 512

    public init(_ configuration: NodeConfiguration, _ now: Instant) {
        bully = Bully(id: configuration.id, members: configuration.members)
        scrub = Scrub(idleTime: configuration.limits.blockIdleTime)
    }

    // MARK: Commands and files

    mutating func submit(
        _ command: ImageCommand, _ id: String, for purpose: CommandPurpose = .other,
        by caller: TextKey? = nil,
        _ node: inout AgentContext
    ) -> UInt64 {
        var info = RequestInfo(caller: caller)
        if Images.entrySharing(of: command) == .oncePerKey {
            info.claims = EntryClaims()
            info.claims?.keys = [ServiceKey(Images.number, TextKey(id))]
        }
        let number = node.submit(.service(.image(id, command)), info)
        pendingCommands[number] = purpose
        return number
    }

    /// Returns the number of the operation.
    @discardableResult
    mutating func performFileStep(
        _ step: ImageFileStep, for purpose: FilePurpose = .nothing, _ node: inout AgentContext
    ) -> UInt64 {
        lastFileOperation += 1
        fileOperations[lastFileOperation] = purpose
        node.emit(.imageFile(lastFileOperation, step))
        return lastFileOperation
    }

    /// Removes the file of an image that the local state lacks.
    mutating func removeFile(of id: String, _ node: inout AgentContext) {
        performFileStep(.remove(id: id, absentAt: node.appliedPosition), &node)
    }

    func send(_ message: ImageMessage, to peer: NodeID, _ node: inout AgentContext) {
        node.emit(.send(peer, .images(message)))
    }

    // MARK: Events

    /// When the agent next needs a tick.
    public func deadline(_ node: AgentContext) -> Instant? { node.isVoter ? bully.deadline : nil }

    /// Continues a verification of all files, once per tick.
    public mutating func resume(_ node: inout AgentContext) {
        if scrub.verifiedCount != nil { continueScrub(&node) }
    }

    /// See `NodeEvent.adoptImageDirectory`.
    package mutating func adoptDirectory() { volume.confirm() }

    /// An applied entry may have changed these keys.
    public mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout AgentContext) {
        for key in keys where key.service == Images.number { changed(key.key, &node) }
    }

    /// Schedules a comparison of the files with the new state.
    public mutating func afterStateReplaced(_ node: inout AgentContext) {
        hasListed = false
        beginSkippedLeases(node)
        let images = node.state.images
        damage.removeAll { images[$0.text] == nil }
        for key in repairs.names() where images[key.text] == nil { repairs.remove(key) }
    }

    /// Inspects the directory and advances the election when their times have come.
    public mutating func afterStep(_ node: inout AgentContext) {
        inspectDirectoryIfDue(&node)
        guard let due = bully.deadline, due <= node.now, node.isVoter else { return }
        stepElection(.tick, &node)
    }

    package mutating func onMessage(
        _ message: ImageMessage, from peer: NodeID, _ node: inout AgentContext
    ) {
        // A member that no longer votes remains a source for repairs.
        if case .fetch(let id, let offset, let count) = message {
            return onFetch(id, offset, count: count, from: peer, &node)
        }
        guard node.isVoter else { return }
        switch message {
        case .bully(let message): return stepElection(.received(peer, message), &node)
        case .store(let piece): return store(piece, for: peer, &node)
        case .stored(let id, let lease, let through, let isBehind):
            return onStored(id, lease, by: peer, through, isBehind, &node)
        case .fetch: return
        case .cannotStore: return disk.recordReport(of: peer, at: node.now)
        case .fetched(let id, let offset, []):
            onNotFetched(id, offset, from: peer, isLacking: false, &node)
        case .fetched(let id, let offset, let bytes):
            onFetched(id, offset, bytes, from: peer, &node)
        case .lacking(let id, let offset):
            onNotFetched(id, offset, from: peer, isLacking: true, &node)
        }
        continueRepairs(&node)
    }

    /// Handles the outcome of a command, if it is the agent's; nil means that it is unknown.
    package mutating func onCommandEnded(
        of number: UInt64, _ outcome: Outcome?, _ node: inout AgentContext
    ) {
        if appointing == number {
            appointing = nil
            wasAppointed = outcome != nil
        }
        guard let purpose = pendingCommands.removeValue(forKey: number) else { return }
        var answer: ImageAnswer?
        if case .answered(let bytes)? = outcome { answer = try? ImageAnswer(decoding: bytes) }
        switch purpose {
        case .lease(let connection):
            if uploads[connection]?.request == number { onLease(answer, for: connection, &node) }
        case .reserve(let connection):
            if uploads[connection]?.request == number { onReserved(answer, for: connection, &node) }
        case .add(let connection, let lease, let count):
            if uploads[connection]?.lease?.number == lease {
                onAdded(answer, count, for: connection, &node)
            }
        case .orphan(let id):
            if outcome == nil {
                orphanedFiles.append(id)
            } else if answer == .absent, copies[TextKey(id)] == nil, node.state.images[id] == nil {
                removeFile(of: id, &node)
            }
        case .loss(let id, let offset):
            onDamageReported(id, from: offset, isApplied: outcome != nil, &node)
        case .hold(let id):
            pendingHolds[TextKey(id)] = nil
            if outcome != nil { continueCatchingUp(&node) }
        case .other: break
        }
    }

    package mutating func onFile(
        _ number: UInt64, _ result: ImageFileResult, _ node: inout AgentContext
    ) {
        let result = checkAttachment(result, node)
        if overdueRead == number {
            overdueRead = nil
            // The disk has recovered, so reads that arrived meanwhile need not wait for other
            // members.
            for var reader in exchange(&readers, with: []) {
                reader.since = node.now
                reader.asked = []
                read(reader, &node)
            }
        }
        repairOperations[number] = nil
        switch fileOperations.removeValue(forKey: number) {
        case .copy(let id, let lease, let range, let writer)?:
            pendingWriteBytes -= range.count
            if result == .failed { disk.recordFailure(of: range.count, at: node.now) }
            onWritten(id, lease, range, for: writer, result, &node)
        case .client(let reader, let start)?:
            if let bytes = verifiedBytes(result, of: reader.id, at: start, &node) {
                reply(.bytes(bytes), to: reader.connection, &node)
            } else {
                readFromPeers(for: reader, &node)
            }
        case .overdue(let reader, let start)?:
            if let bytes = verifiedBytes(result, of: reader.id, at: start, &node) {
                serveReaders(of: reader.id, bytes, from: reader.offset, &node)
            }
        case .digest(let connection)?: onDigest(number, result, for: connection, &node)
        case .member(let peer, let id, let offset)?: onRead(id, offset, result, for: peer, &node)
        case .scrub(let id, let start)?: onScrubbed(id, start, result, &node)
        case .missing(let id, let start)?:
            let own = node.configuration.id
            if let bytes = verifiedBytes(result, of: id, at: start, &node) {
                onFetched(id, start, bytes, from: own, &node)
            } else {
                onNotFetched(id, start, from: own, isLacking: volume.isOwn, &node)
            }
        case .probe(let id)?: onProbed(id, result, &node)
        case .naming(let id)?: if result == .failed { survey.addUnnamed(id) }
        case .listing?: onListed(result, &node)
        case .diskTest?: disk.recordTest(hasSucceeded: result == .done, at: node.now)
        case .inspection?: onInspected(result, &node)
        case .claim?: onClaimed(result, &node)
        case .nothing?, nil: break
        }
        continueRepairs(&node)
    }

    // MARK: Clients

    /// Drops a client's state when the node's session ends.
    public mutating func forget(_ connection: ConnectionID) {
        uploads.removeValue(forKey: connection)
        readers.removeAll { $0.connection == connection }
    }

    func reply(_ reply: ImageReply, to connection: ConnectionID, _ node: inout AgentContext) {
        if node.clients.isOpen(connection) { node.emit(.reply(connection, .images(reply))) }
    }

    /// Removes the upload and sends the client its final reply.
    mutating func end(_ connection: ConnectionID, _ last: ImageReply, _ node: inout AgentContext) {
        guard let upload = uploads.removeValue(forKey: connection) else { return }
        // Without a lease, the local state may be outdated. A client with other bytes must not resume.
        guard case .failed(let error, nil) = last, upload.lease != nil,
            error != .forbidden, error != .invalidContent,
            let image = node.state.images[upload.id]
        else { return reply(last, to: connection, &node) }
        let left = image.expiresAt.map { max($0 - node.calendarTime, .zero) }
        reply(.failed(error, .init(offset: image.offset, left: left)), to: connection, &node)
    }
}

extension AgentContext {
    var imageStallTimeout: Interval { configuration.limits.imageStallTimeout }
    var imageBatch: Int { configuration.limits.imageBatch }
    /// The last applied entry, on the scale of lease numbers.
    var appliedPosition: UInt64 { state.position }
}
