/// What a node does for images: takes the pieces that clients send, has them put on the disks of all
/// members, and serves what is there.
///
/// ```
/// client ──piece──► node 2 ──store──► its own disk, nodes 1 and 3
///                     │ ◄──stored──── a majority
///                     └─ add: from here to there, on these nodes ──► the log ──► the client may go on
/// ```
///
/// A member that missed pieces fetches them when the log says that they are safe. Each is checked
/// against its hash before it is sent, and read again now and then.
public struct ImageAgent: Equatable, Sendable {
    /// What a client sends.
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
        /// The command that asks for its turn. The client may begin another upload over the same
        /// connection before it is answered.
        let request: UInt64
        /// Where the client wants to go on.
        let offset: UInt64
        /// No piece counts before the client has sent all of them and found them right.
        let isChecked: Bool
        /// The client's caller at a closed node.
        let caller: TextKey?
        /// The caller, if it may only send bytes of its own images.
        let requiredOwner: TextKey?
        /// Nil until the node may add pieces.
        var turn: ImageTurn?
        /// Those that the log has not taken, without a gap.
        var pieces: [Piece] = []
        /// Up to here each member has it on disk.
        var stored = SortedMap<NodeID, UInt64>()
        /// An entry is under way that makes the first of the pieces safe.
        var isAdding = false
        /// The client waits until the next piece can come.
        var isHeldBack = false
        var isFinished = false
        /// When something of it was last stored.
        var movedAt: Instant

        /// A majority of the members has everything up to here on disk. While some are to leave, a majority of
        /// the others has it as well, unless one of them is too slow for that.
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

    /// What this node has on disk of an image that is being written.
    struct Copy: Equatable, Sendable {
        var turn: UInt64 = 0
        /// Everything up to here is on disk, or on its way there.
        var written: UInt64
        /// Everything up to here is on disk.
        var through: UInt64
        /// The member that sends pieces which this one could not take; it hears when it can.
        var waitingWriter: NodeID?
        /// When what is missing was last looked for, and how many bytes that are.
        var fetchedAt: Instant?
        var fetching: UInt64 = 0
        /// The member that was asked last, and whether it has answered.
        var asked: NodeID?
        var hasAnswered = false
        /// How often writing has failed since it last worked.
        var misses = 0
    }

    /// What a step with a file was for.
    enum FilePurpose: Equatable, Sendable {
        /// Bytes were written, in the turn of an upload at `writer`; nil if they were fetched.
        case copy(id: String, turn: UInt64, Range<UInt64>, writer: NodeID?)
        case client(Reader, start: UInt64)
        case member(NodeID, id: String, offset: UInt64)
        case check(id: String, start: UInt64)
        /// What is missing may be there all the same: the disk could not be read for a while.
        case missing(id: String, start: UInt64, length: UInt64)
        case listing
        case nothing
    }

    /// A client that reads.
    struct Reader: Equatable, Sendable {
        let connection: ConnectionID
        let id: String
        let offset: UInt64
        let count: UInt64
        /// When the own disk, or then the others, were asked.
        var since: Instant
    }

    /// What a command was for.
    enum Wish: Equatable, Sendable {
        case turn(ConnectionID)
        case add(ConnectionID, turn: UInt64, count: Int)
        /// Whether there is an image of this id.
        case stray(String)
        /// That this node has nothing of an image.
        case loss(String)
        /// That this node has all of an image.
        case hold(String)
        case others
    }

    var bully: Bully
    var uploads = OrderedMap<ConnectionID, Upload>()
    var copies = OrderedMap<TextKey, Copy>()
    /// Images that this node has, and of which the log does not say so yet.
    var claimed = OrderedMap<TextKey, Nothing>()
    var files = OrderedMap<UInt64, FilePurpose>()
    /// How many bytes are on their way to the own disk.
    var writing = 0
    private var lastFile: UInt64 = 0
    private(set) var wishes = OrderedMap<UInt64, Wish>()
    /// Clients that read what only other members have.
    var readers: [Reader] = []
    /// The last step for a client that took too long. Until it is done, the own disk counts as hung.
    var overdue: UInt64?
    /// An appointment of this node is under way.
    private var appointing: UInt64?
    /// The log has named this node since it took itself for the coordinator.
    private var wasAppointed = false
    /// The next image whose copy here is looked at, and the next one that is not whole here.
    var nextChecked = TextKey("")
    var nextCopy = TextKey("")
    /// The next image that may be missing here, and the next upload.
    var nextMissing = TextKey("")
    var nextUpload = TextKey("")
    /// The files were compared with what the log says of this node.
    var hasListed = false
    /// Files of which this node knows no image.
    var orphanedLists: [String] = []
    /// Images that this node is said to have, and of which it has no file.
    var lost: [String] = []

    /// The most pieces of one upload that are in memory.
    static let mostPieces = 4
    /// Among so many uploads the memory is shared; the pieces do not get smaller when there are more.
    static let mostSharers = 512
    /// The most uploads of one caller at a node: with the smallest pieces they take half of the memory.
    static let uploadsPerCaller = mostSharers / 2
    /// While so many images are written or fetched, no more are looked for.
    static let mostCopies = 512
    /// How long an upload or a fetch may stand still.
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

    /// Others are to be heard from now on.
    public mutating func membersChanged(_ node: NodeCore) {
        let members = node.members
        guard bully.members != members else { return }
        bully = Bully(id: node.configuration.id, members: members)
    }

    /// True for a member that votes, once all members understand what images need.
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

    /// Asks the log to name this node as long as it takes itself for the coordinator.
    private mutating func appoint(_ node: inout NodeCore) {
        let own = node.configuration.id
        guard bully.coordinator == own else {
            wasAppointed = false
            return
        }
        let named = node.state.images.coordinator?.node
        guard named != own, appointing == nil, node.session != nil else { return }
        // A higher one that took over from this node is there; only the link between the two is broken.
        if wasAppointed, let named, named > own, node.state.nodeSession(of: named) != nil { return }
        appointing = submit(.appoint(own), "coordinator", &node)
    }

    // MARK: Events

    /// Does what is due; called after every event.
    public mutating func act(_ node: inout NodeCore) {
        guard let due = bully.deadline, due <= node.now, isActive(node) else { return }
        elect(.tick, &node)
    }

    /// Another member's agent says something.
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

    /// What became of a command; nil if that is unknown.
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

    /// A step with a file is done.
    mutating func onFile(_ number: UInt64, _ result: ImageFileResult, _ node: inout NodeCore) {
        if overdue == number {
            overdue = nil
            // The disk works again: clients that came meanwhile need not wait for other members.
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
            // A crash may have come between the last piece and the readable name.
            if isIntact, copies[TextKey(id)] == nil, let name = node.state.images[id]?.name {
                use(.keep(id: id, name: name), &node)
            }
        case .missing(let id, let start, let length)?:
            guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return }
            if case .bytes(let bytes, piece.hash) = result {
                // They may never have been synced, so they are written again.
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
            // What lies behind a part that is gone may be on its way already: all of it is fetched.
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

    /// The bytes if they are what was once stored there; else none, and the others are asked for them.
    private mutating func soundBytes(
        _ result: ImageFileResult, of id: String, at start: UInt64, _ node: inout NodeCore
    ) -> [UInt8] {
        guard let (_, piece) = node.state.images[id]?.piece(at: start) else { return [] }
        if case .bytes(let bytes, let hash) = result, hash == piece.hash { return bytes }
        guard has(id, through: start + piece.length, node) else { return [] }
        node.mark(.imageRotten)
        // If it cannot be read, all of the file may be gone. What is there is not fetched again.
        let sound = result == .failed ? 0 : start
        copies[TextKey(id)] = Copy(written: sound, through: sound)
        _ = submit(.lose(node.configuration.id, from: sound), id, &node)
        return []
    }

    // MARK: Clients

    /// The node's session is over, and all clients are gone.
    public mutating func forget(_ connection: ConnectionID) {
        uploads.removeValue(forKey: connection)
        readers.removeAll { $0.connection == connection }
    }

    func reply(_ reply: ImageReply, to connection: ConnectionID, _ node: inout NodeCore) {
        if node.clients.isOpen(connection) { node.emit(.reply(connection, .images(reply))) }
    }

    /// The client hears how its upload ended.
    mutating func end(
        _ connection: ConnectionID, _ last: ImageReply, _ node: inout NodeCore
    ) {
        guard uploads.removeValue(forKey: connection) != nil else { return }
        reply(last, to: connection, &node)
    }
}
