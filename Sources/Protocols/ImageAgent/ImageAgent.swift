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
        let isChecked: Bool
        /// The client's identity, if access is `closed`.
        let caller: TextKey?
        /// The caller, if it may upload only to its own images.
        let requiredOwner: TextKey?
        /// Nil until the node may add pieces.
        var turn: ImageTurn?
        /// The consecutive pieces that are not yet in the log.
        var pieces: [Piece] = []
        /// The offset up to which each member has the image on disk.
        var stored = SortedMap<NodeID, UInt64>()
        /// An `add` entry for the first pieces is in flight.
        var isAdding = false
        /// The client must wait before it sends the next piece.
        var isHeldBack = false
        var isFinished = false
        /// When the upload last made progress.
        var movedAt: Instant

        /// The offset up to which a majority has the image on disk. While members are leaving, a
        /// majority of the remaining members is required as well, unless that stalls the upload for
        /// `shortTimeout`.
        func through(_ node: NodeCore) -> UInt64 {
            func through(_ members: [NodeID]) -> UInt64 {
                members.map { stored[$0] ?? 0 }.sorted(by: >)[members.count / 2]
            }
            let all = through(node.members)
            return node.now - movedAt < Upload.shortPatience ? min(all, through(node.stayers)) : all
        }
        static let shortPatience = Interval.seconds(1)
        /// How many pieces are in memory.
        var heldCount: Int { pieces.reversed().prefix { !$0.bytes.isEmpty }.count }
    }

    /// The local copy of an image that is being written.
    struct Copy: Equatable, Sendable {
        var turn: UInt64 = 0
        /// The offset up to which writes have been issued.
        var written: UInt64
        /// The offset up to which the bytes are on disk.
        var through: UInt64
        /// The member whose pieces this node could not store. It is notified when this node has
        /// caught up.
        var waitingWriter: NodeID?
        /// When the current fetch began, and its size in bytes.
        var fetchedAt: Instant?
        var fetching: UInt64 = 0
        /// The member that was last asked for a piece, and whether it answered.
        var asked: NodeID?
        var hasAnswered = false
        /// The number of consecutive failed writes.
        var misses = 0
    }

    /// Why a file operation was started.
    enum FilePurpose: Equatable, Sendable {
        /// A write of bytes that `writer` received under this lease; `writer` is nil for fetched
        /// bytes.
        case copy(id: String, turn: UInt64, Range<UInt64>, writer: NodeID?)
        case client(Reader, start: UInt64)
        case member(NodeID, id: String, offset: UInt64)
        case check(id: String, start: UInt64)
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
    enum Wish: Equatable, Sendable {
        case turn(ConnectionID)
        case add(ConnectionID, turn: UInt64, count: Int)
        /// Checks whether the image of an unknown file exists.
        case stray(String)
        /// Reports that this node has lost an image.
        case loss(String)
        /// Reports that this node has all safe bytes of an image.
        case hold(String)
        case others
    }

    var bully: Bully
    var uploads = OrderedMap<ConnectionID, Upload>()
    var copies = OrderedMap<TextKey, Copy>()
    /// Images for which this node has submitted a `hold` that is not yet applied.
    var claimed = OrderedMap<TextKey, Nothing>()
    var files = OrderedMap<UInt64, FilePurpose>()
    /// The number of bytes waiting to be written to the local disk.
    var writing = 0
    private var lastFile: UInt64 = 0
    private(set) var wishes = OrderedMap<UInt64, Wish>()
    /// Clients that wait for a piece from another member.
    var readers: [Reader] = []
    /// The last client read that timed out. The local disk is considered hung until it completes.
    var overdue: UInt64?
    /// The pending command that appoints this node.
    private var appointing: UInt64?
    /// The log has appointed this node since it won the election.
    private var wasAppointed = false
    /// The next image to scrub, and the next entry of `copies` to reconcile.
    var nextChecked = TextKey("")
    var nextCopy = TextKey("")
    /// Where the scans for missing images and under-replicated uploads continue.
    var nextMissing = TextKey("")
    var nextUpload = TextKey("")
    /// The files have been compared with what the log records for this node.
    var hasListed = false
    /// Files that belong to no known image.
    var orphanedLists: [String] = []
    /// Images that the log records for this node, but whose file is missing.
    var lost: [String] = []

    /// The maximum number of pieces that one upload keeps in memory.
    static let mostPieces = 4
    /// Memory is shared among at most this many uploads; beyond that, pieces get no smaller.
    static let mostSharers = 512
    /// The maximum number of uploads per caller and node. With the smallest pieces, they use half
    /// of the memory.
    static let uploadsPerCaller = mostSharers / 2
    /// Scanning for missing images pauses while this many are being written or fetched.
    static let mostCopies = 512
    /// How long an upload or a fetch may go without progress.
    static let patience = Interval.seconds(5)

    public init(_ configuration: NodeConfiguration, _ now: Instant) {
        bully = Bully(id: configuration.id, members: configuration.members)
    }

    // MARK: Commands and files

    mutating func submit(
        _ command: ImageCommand, _ id: String, for wish: Wish = .others, _ node: inout NodeCore
    ) -> UInt64 {
        let number = node.submit(.service(.image(id, command)))
        wishes[number] = wish
        return number
    }

    mutating func use(
        _ step: ImageFileStep, for purpose: FilePurpose = .nothing, _ node: inout NodeCore
    ) {
        lastFile += 1
        files[lastFile] = purpose
        node.emit(.imageFile(lastFile, step))
    }

    func send(_ message: ImageMessage, to peer: NodeID, _ node: inout NodeCore) {
        node.emit(.send(peer, .images(message)))
    }

    // MARK: The coordinator

    /// Restarts the election with the new members.
    public mutating func membersChanged(_ node: NodeCore) {
        let members = node.members
        guard bully.members != members else { return }
        bully = Bully(id: node.configuration.id, members: members)
    }

    /// True for a voter, once the cluster version supports images.
    @inline(__always)
    func isActive(_ node: NodeCore) -> Bool {
        node.state.spokenVersion >= Images.since && node.raft.isVoter
    }

    mutating func elect(_ event: Bully.Event, _ node: inout NodeCore) {
        var out = Outbox<Bully.Effect>()
        bully.step(event, at: node.now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let peer, let message): send(.bully(message), to: peer, &node)
            case .picked(let member): node.emit(.note(.coordinatorPicked(member)))
            }
        }
        appoint(&node)
    }

    /// Proposes this node as the coordinator for as long as it regards itself as elected.
    private mutating func appoint(_ node: inout NodeCore) {
        let own = node.configuration.id
        guard bully.coordinator == own else {
            wasAppointed = false
            return
        }
        let named = node.state.images.coordinator?.node
        guard named != own, appointing == nil, node.session != nil else { return }
        // A higher node has taken over and is alive; only the link between the two is down.
        if wasAppointed, let named, named > own, node.state.nodeSession(of: named) != nil { return }
        appointing = submit(.appoint(own), "coordinator", &node)
    }

    // MARK: Events

    /// Advances the election when its deadline has passed.
    public mutating func act(_ node: inout NodeCore) {
        guard let due = bully.deadline, due <= node.now, isActive(node) else { return }
        elect(.tick, &node)
    }

    mutating func hear(_ message: ImageMessage, from peer: NodeID, _ node: inout NodeCore) {
        guard isActive(node) else { return }
        switch message {
        case .bully(let message): elect(.heard(peer, message), &node)
        case .store(let piece): store(piece, for: peer, &node)
        case .stored(let id, let turn, let through, let isBehind):
            onStored(id, turn, by: peer, through, isBehind, &node)
        case .ask(let id, let offset, let count):
            guard let image = node.state.images[id], let (start, piece) = image.piece(at: offset),
                start == offset, piece.length <= count, has(id, through: start + piece.length, node)
            else { return send(.fetched(id: id, offset: offset, bytes: []), to: peer, &node) }
            use(
                .read(id: id, offset: offset, count: piece.length),
                for: .member(peer, id: id, offset: offset), &node)
        case .fetched(let id, let offset, let bytes): onFetched(id, offset, bytes, &node)
        }
    }

    /// Handles the outcome of a command; nil means that it is unknown.
    mutating func onEnd(of number: UInt64, _ outcome: Outcome?, _ node: inout NodeCore) {
        if appointing == number {
            appointing = nil
            wasAppointed = outcome != nil
        }
        guard let wish = wishes.removeValue(forKey: number) else { return }
        var answer: ImageAnswer?
        if case .answered(let bytes)? = outcome { answer = try? ImageAnswer(decoding: bytes) }
        switch wish {
        case .turn(let connection):
            if uploads[connection]?.request == number { onTurn(answer, for: connection, &node) }
        case .add(let connection, let turn, let count):
            if uploads[connection]?.turn?.number == turn {
                onAdded(answer, count, for: connection, &node)
            }
        case .stray(let id):
            if outcome == nil {
                orphanedLists.append(id)
            } else if answer == .absent, copies[TextKey(id)] == nil {
                use(.remove(id: id), &node)
            }
        case .loss(let id): if outcome == nil { lost.append(id) }
        case .hold(let id): claimed[TextKey(id)] = nil
        case .others: break
        }
    }

    mutating func onFile(_ number: UInt64, _ result: ImageFileResult, _ node: inout NodeCore) {
        if overdue == number {
            overdue = nil
            // The disk has recovered, so reads that arrived meanwhile need not wait for other
            // members.
            let waiting = readers
            readers = []
            for var reader in waiting {
                reader.since = node.now
                read(reader, &node)
            }
        }
        switch files.removeValue(forKey: number) {
        case .copy(let id, let turn, let range, let writer)?:
            writing -= range.count
            onWritten(id, turn, range, for: writer, result, &node)
        case .client(let reader, let start)?:
            let bytes = soundBytes(result, of: reader.id, at: start, &node)
            if bytes.isEmpty {
                askOthers(for: reader, &node)
            } else {
                serve(reader, bytes, from: start, &node)
            }
        case .member(let peer, let id, let offset)?:
            let bytes = soundBytes(result, of: id, at: offset, &node)
            send(.fetched(id: id, offset: offset, bytes: bytes), to: peer, &node)
        case .check(let id, let start)?:
            let isIntact = !soundBytes(result, of: id, at: start, &node).isEmpty
            // A crash may have happened after the last piece was written but before the file got
            // its readable name.
            if isIntact, copies[TextKey(id)] == nil, let name = node.state.images[id]?.name {
                use(.keep(id: id, name: name), &node)
            }
        case .missing(let id, let start, let length)?:
            guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return }
            if case .bytes(let bytes, piece.hash) = result {
                // The bytes may never have been synced, so write them again.
                onFetched(id, start, bytes, &node)
            } else {
                node.mark(.imagePieceFetched)
                ask(for: id, start, length, &node)
            }
        case .listing?:
            guard case .names(let names, let unnamed) = result else { return }
            orphanedLists = names.filter {
                node.state.images[$0] == nil && copies[TextKey($0)] == nil
            }
            let found = Set(names)
            lost = node.state.images.held(by: node.configuration.id).filter { !found.contains($0) }
            // Later pieces of a lost file may already be in transit, so restart the copy from zero.
            for id in lost where copies[TextKey(id)] != nil {
                copies[TextKey(id)] = Copy(written: 0, through: 0)
            }
            for id in unnamed where copies[TextKey(id)] == nil {
                guard let image = node.state.images[id], image.isWhole,
                    image.holders[node.configuration.id] == image.length
                else { continue }
                use(.keep(id: id, name: image.name), &node)
            }
        case .nothing?, nil: break
        }
    }

    /// Returns the bytes if they match the piece's hash. Otherwise returns none, and marks the
    /// local copy as damaged so that it is fetched again.
    private mutating func soundBytes(
        _ result: ImageFileResult, of id: String, at start: UInt64, _ node: inout NodeCore
    ) -> [UInt8] {
        guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return [] }
        if case .bytes(let bytes, let hash) = result, hash == piece.hash { return bytes }
        guard has(id, through: start + piece.length, node) else { return [] }
        node.mark(.imageRotten)
        // After a read error, the entire file may be gone. Pieces that turn out to be intact are
        // not fetched again.
        let sound = result == .failed ? 0 : start
        copies[TextKey(id)] = Copy(written: sound, through: sound)
        _ = submit(.lose(node.configuration.id, from: sound), id, &node)
        return []
    }

    // MARK: Clients

    /// Drops a client's state when the node's session ends.
    public mutating func forget(_ connection: ConnectionID) {
        uploads.removeValue(forKey: connection)
        readers.removeAll { $0.connection == connection }
    }

    func reply(_ reply: ImageReply, to connection: ConnectionID, _ node: inout NodeCore) {
        if node.clients.isOpen(connection) { node.emit(.reply(connection, .images(reply))) }
    }

    /// Removes the upload and sends the client its final reply.
    mutating func end(
        _ connection: ConnectionID, _ last: ImageReply, _ node: inout NodeCore
    ) {
        guard uploads.removeValue(forKey: connection) != nil else { return }
        reply(last, to: connection, &node)
    }
}
