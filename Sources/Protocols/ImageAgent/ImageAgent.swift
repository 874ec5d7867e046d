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
/// verified against its hash before it is sent, and scrubbed occasionally.
public struct ImageAgent: Equatable, Sendable {
    /// An upload in progress on one connection.
    struct Upload: Equatable, Sendable {
        struct Piece: Equatable, Sendable {
            let offset: UInt64
            let length: UInt64
            let hash: [UInt8]
            /// Empty once a majority has them on disk.
            var bytes: [UInt8]
            var end: UInt64 { offset + length }
        }

        let id: String
        /// The command that requests the lease. The client may begin another upload on the same
        /// connection before it is answered.
        let request: UInt64
        /// The offset at which the client wants to resume.
        let offset: UInt64
        /// No piece is added until the client has sent all of them and the checksum matches.
        let hasChecksum: Bool
        /// The client's identity, if access is `closed`.
        let caller: TextKey?
        /// The caller, if it may upload only to its own images.
        let requiredOwner: TextKey?
        /// Nil until the node may add pieces.
        var lease: UploadLease?
        /// The consecutive pieces that are not yet in the log.
        var pieces: [Piece] = []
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
        /// When the current fetch began, and its size in bytes.
        var fetchedAt: Instant?
        var fetchBytes: UInt64 = 0
        /// The member that was last asked for a piece, and whether it answered.
        var lastSource: NodeID?
        var hasAnswered = false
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
        case client(Reader, start: UInt64)
        case member(NodeID, id: String, offset: UInt64)
        case scrub(id: String, start: UInt64)
        /// A read of a missing piece, which may be on disk after all if the disk was only
        /// temporarily unreadable.
        case missing(id: String, start: UInt64, length: UInt64)
        case listing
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
    }

    /// Why a command was submitted.
    enum CommandPurpose: Equatable, Sendable {
        case lease(ConnectionID)
        case add(ConnectionID, lease: UInt64, count: Int)
        /// Checks whether the image of an unknown file exists.
        case orphan(String)
        /// Reports that this node has lost an image.
        case loss(String)
        /// Reports that this node has all safe bytes of an image.
        case hold(String)
        case other
    }

    var bully: Bully
    var uploads = OrderedMap<ConnectionID, Upload>()
    var copies = OrderedMap<TextKey, LocalCopy>()
    /// Images for which this node has submitted a `hold` that is not yet applied.
    var pendingHolds = OrderedMap<TextKey, Nothing>()
    var fileOperations = OrderedMap<UInt64, FilePurpose>()
    /// The number of bytes waiting to be written to the local disk.
    var pendingWriteBytes = 0
    private var lastFileOperation: UInt64 = 0
    private(set) var pendingCommands = OrderedMap<UInt64, CommandPurpose>()
    /// Clients that wait for a piece from another member.
    var readers: [Reader] = []
    /// The last client read that timed out. The local disk is considered hung until it completes.
    var overdueRead: UInt64?
    /// The pending command that appoints this node.
    private(set) var appointing: UInt64?
    /// The log has appointed this node since it won the election.
    private var wasAppointed = false
    /// The next image to scrub, and the next entry of `copies` to reconcile.
    var scrubCursor = TextKey("")
    var copyCursor = TextKey("")
    /// Where the scans for missing images and under-replicated uploads continue.
    var missingCursor = TextKey("")
    var uploadCursor = TextKey("")
    /// The files have been compared with what the log records for this node.
    var hasListed = false
    /// Files that belong to no known image.
    var orphanedFiles: [String] = []
    /// Images that the log records for this node, but whose file is missing.
    var lostFiles: [String] = []

    /// The maximum number of pieces that one upload keeps in memory.
    static let maxBufferedPieces = 4
    /// Memory is shared among at most this many uploads; beyond that, pieces get no smaller.
    static let maxSharers = 512

    public init(_ configuration: NodeConfiguration, _ now: Instant) {
        bully = Bully(id: configuration.id, members: configuration.members)
    }

    // MARK: Commands and files

    mutating func submit(
        _ command: ImageCommand, _ id: String, for purpose: CommandPurpose = .other,
        by caller: TextKey? = nil,
        _ node: inout AgentContext
    ) -> UInt64 {
        let number = node.submit(.service(.image(id, command)), RequestInfo(caller: caller))
        pendingCommands[number] = purpose
        return number
    }

    mutating func performFileStep(
        _ step: ImageFileStep, for purpose: FilePurpose = .nothing, _ node: inout AgentContext
    ) {
        lastFileOperation += 1
        fileOperations[lastFileOperation] = purpose
        node.emit(.imageFile(lastFileOperation, step))
    }

    func send(_ message: ImageMessage, to peer: NodeID, _ node: inout AgentContext) {
        node.emit(.send(peer, .images(message)))
    }

    // MARK: The coordinator

    /// Restarts the election with the new members.
    public mutating func onMembersChanged(_ node: AgentContext) {
        let members = node.members
        guard bully.members != members else { return }
        bully = Bully(id: node.configuration.id, members: members)
    }

    /// True for a voter, once the cluster version supports images.
    @inline(__always)
    func isActive(_ node: AgentContext) -> Bool {
        node.state.effectiveVersion.supports(.images) && node.isVoter
    }

    mutating func stepElection(_ event: Bully.Event, _ node: inout AgentContext) {
        var out = Outbox<Bully.Effect>()
        bully.step(event, at: node.now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let peer, let message): send(.bully(message), to: peer, &node)
            case .elected(let member): node.emit(.note(.coordinatorPicked(member)))
            }
        }
        appoint(&node)
    }

    /// Proposes this node as the coordinator for as long as it regards itself as elected.
    private mutating func appoint(_ node: inout AgentContext) {
        let localID = node.configuration.id
        guard bully.coordinator == localID else {
            wasAppointed = false
            return
        }
        let appointed = node.state.images.coordinator?.node
        guard appointed != localID, appointing == nil, node.session != nil else { return }
        // A higher node has taken over and is alive; only the link between the two is down.
        if wasAppointed, let appointed, appointed > localID,
            node.state.nodeSession(of: appointed) != nil
        {
            return
        }
        appointing = submit(.appoint(localID), "coordinator", &node)
    }

    // MARK: Events

    /// Advances the election when its deadline has passed.
    public mutating func afterStep(_ node: inout AgentContext) {
        guard let due = bully.deadline, due <= node.now, isActive(node) else { return }
        stepElection(.tick, &node)
    }

    mutating func onMessage(_ message: ImageMessage, from peer: NodeID, _ node: inout AgentContext)
    {
        guard isActive(node) else { return }
        switch message {
        case .bully(let message): stepElection(.received(peer, message), &node)
        case .store(let piece): store(piece, for: peer, &node)
        case .stored(let id, let lease, let through, let isBehind):
            onStored(id, lease, by: peer, through, isBehind, &node)
        case .fetch(let id, let offset, let count):
            guard let image = node.state.images[id], let (start, piece) = image.piece(at: offset),
                start == offset, piece.length <= count, has(id, through: start + piece.length, node)
            else { return send(.fetched(id: id, offset: offset, bytes: []), to: peer, &node) }
            performFileStep(
                .read(id: id, offset: offset, count: piece.length),
                for: .member(peer, id: id, offset: offset), &node)
        case .fetched(let id, let offset, let bytes): onFetched(id, offset, bytes, &node)
        }
    }

    /// Handles the outcome of a command; nil means that it is unknown.
    mutating func onCommandEnded(of number: UInt64, _ outcome: Outcome?, _ node: inout AgentContext)
    {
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
        case .add(let connection, let lease, let count):
            if uploads[connection]?.lease?.number == lease {
                onAdded(answer, count, for: connection, &node)
            }
        case .orphan(let id):
            if outcome == nil {
                orphanedFiles.append(id)
            } else if answer == .absent, copies[TextKey(id)] == nil {
                performFileStep(.remove(id: id), &node)
            }
        case .loss(let id): if outcome == nil { lostFiles.append(id) }
        case .hold(let id): pendingHolds[TextKey(id)] = nil
        case .other: break
        }
    }

    mutating func onFile(_ number: UInt64, _ result: ImageFileResult, _ node: inout AgentContext) {
        if overdueRead == number {
            overdueRead = nil
            // The disk has recovered, so reads that arrived meanwhile need not wait for other
            // members.
            for var reader in exchange(&readers, with: []) {
                reader.since = node.now
                read(reader, &node)
            }
        }
        switch fileOperations.removeValue(forKey: number) {
        case .copy(let id, let lease, let range, let writer)?:
            pendingWriteBytes -= range.count
            onWritten(id, lease, range, for: writer, result, &node)
        case .client(let reader, let start)?:
            let bytes = verifiedBytes(result, of: reader.id, at: start, &node)
            if bytes.isEmpty {
                readFromPeers(for: reader, &node)
            } else {
                serve(reader, bytes, from: start, &node)
            }
        case .member(let peer, let id, let offset)?:
            let bytes = verifiedBytes(result, of: id, at: offset, &node)
            send(.fetched(id: id, offset: offset, bytes: bytes), to: peer, &node)
        case .scrub(let id, let start)?:
            let isIntact = !verifiedBytes(result, of: id, at: start, &node).isEmpty
            // A crash may have happened after the last piece was written but before the file got
            // its readable name.
            if isIntact, copies[TextKey(id)] == nil, let name = node.state.images[id]?.name {
                performFileStep(.assignName(id: id, name: name), &node)
            }
        case .missing(let id, let start, let length)?:
            guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return }
            if case .bytes(let bytes, piece.hash) = result {
                // The bytes may never have been synced, so write them again.
                onFetched(id, start, bytes, &node)
            } else {
                node.mark(.imagePieceFetched)
                fetchFromPeer(for: id, start, length, &node)
            }
        case .listing?:
            guard case .names(let names, let unnamed) = result else { return }
            orphanedFiles = names.filter {
                node.state.images[$0] == nil && copies[TextKey($0)] == nil
            }
            let found = Set(names)
            lostFiles = node.state.images.held(by: node.configuration.id).filter {
                !found.contains($0)
            }
            // Later pieces of a lost file may already be in transit, so restart the copy from zero.
            for id in lostFiles { copies.update(TextKey(id)) { $0.restart(at: 0) } }
            for id in unnamed where copies[TextKey(id)] == nil {
                guard let image = node.state.images[id], image.isComplete,
                    image.holders[node.configuration.id] == image.length
                else { continue }
                performFileStep(.assignName(id: id, name: image.name), &node)
            }
        case .nothing?, nil: break
        }
    }

    /// Returns the bytes if they match the piece's hash. Otherwise returns none, and marks the
    /// local copy as damaged so that it is fetched again.
    private mutating func verifiedBytes(
        _ result: ImageFileResult, of id: String, at start: UInt64, _ node: inout AgentContext
    ) -> [UInt8] {
        guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return [] }
        if case .bytes(let bytes, let hash) = result, hash == piece.hash { return bytes }
        guard has(id, through: start + piece.length, node) else { return [] }
        node.mark(.imageRotten)
        // After a read error, the entire file may be gone. Pieces that turn out to be intact are
        // not fetched again.
        let intactEnd = result == .failed ? 0 : start
        var copy = copy(of: id, node)
        copy.restart(at: intactEnd)
        copies[TextKey(id)] = copy
        _ = submit(.lose(node.configuration.id, from: intactEnd), id, &node)
        return []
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
        guard uploads.removeValue(forKey: connection) != nil else { return }
        reply(last, to: connection, &node)
    }
}
