/// An image keeps the bytes that a client was told are safe, and grows only through entries from the
/// coordinator that was valid at that point in the log. No client learns of an image whose room does
/// not exist.
///
/// The checker reads coordinator appointments and added pieces directly from the log.
/// `ImageFileChecker` verifies that the bytes are on a majority of disks.
package struct UploadChecker: ServiceChecker {
    package static let name = "images"
    /// How many lengths were compared.
    package private(set) var exercised = 0
    private var index = LogIndex.zero
    /// The epoch of the last coordinator and of any that may have been appointed in this step. One
    /// of those may have been refused, but the state between two entries is not visible here.
    private var epochs: [UInt64] = [0]
    /// Appointment commands by session and sequence number, so that a duplicate counts once.
    private var appointments: Set<[UInt64]> = []
    /// How many bytes of each image were added by a valid coordinator.
    private var added: [String: UInt64] = [:]

    package init() {}

    package mutating func stepped(_ id: NodeID, _ node: Node) throws(Violation) {
        let applied = node.state.applied.index
        var touched: [String] = []
        while index < applied, let entry = node.raft.log.entry(at: index.next) {
            index = entry.index
            guard case .command = entry.kind else { continue }
            for command in Command.all(in: entry.payload) {
                guard case .service(let message) = command.operation else { continue }
                switch message.command(to: Images.self) {
                case .appoint?:
                    let new = node.state.numbering.position(at: entry.index)
                    // An appointment that was refused because its session had expired is not in the
                    // state.
                    let isNew = appointments.insert([command.session.rawValue, command.sequence])
                        .inserted
                    if isNew, new <= node.state.images.coordinator?.epoch ?? 0 {
                        epochs.append(new)
                    }
                case .add(let new)?:
                    touched.append(message.key)
                    guard epochs.contains(new.epoch) else { continue }
                    let end = new.pieces.reduce(new.start) { $0 + $1.length }
                    added[message.key] = max(added[message.key] ?? 0, end)
                default: break
                }
            }
        }
        epochs.removeFirst(epochs.count - 1)
        for key in touched where index == applied {
            exercised += 1
            let offset = node.state.images.offset(of: key)
            try Self.require(
                offset <= added[key] ?? 0,
                "\(id) has \(offset) bytes of \(key), and \(added[key] ?? 0) were added under the "
                    + "coordinator that was valid at the time")
        }
    }

    package mutating func answered(
        _ id: NodeID, _ answer: ServiceMessage, _ node: Node
    ) throws(Violation) {
        let rooms: [UniqueID]
        switch answer.answer(of: Images.self) {
        case .state(let view)?:
            let new = NewImage(length: 0, name: "", metadata: view.metadata, at: view.at)
            rooms = new.room.map { [$0] } ?? []
        case .list(let images, _)?: rooms = images.compactMap(\.room)
        case .uploads(let uploads, _)?: rooms = uploads.compactMap(\.room)
        default: return
        }
        for room in rooms {
            exercised += 1
            try Self.require(
                node.state.room(room) != nil,
                "\(id) answers \(answer), although the room \(room) does not exist")
        }
    }
}
