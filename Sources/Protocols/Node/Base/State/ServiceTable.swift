// Names services: chat is a field, and a command for images may refer to a room.

/// Holds the states of all services and dispatches calls by service number.
///
/// The base refers to chat by name, so chat is a field and comes first. The other services are
/// stored as `any Service`, so that changing one of them does not recompile the base.
public struct ServiceTable: Sendable {
    public package(set) var chat = Chat()
    private var others: [any Service]
    /// Cached values for each of `others`, so that applying an entry does not poll every service.
    private var summaries: [Summary]
    /// The memory of all services except chat.
    public private(set) var otherByteCount = 0
    private var otherNominalByteCount = 0
    /// See `Service.evictableBytes`.
    public private(set) var evictableBytes = 0
    /// The earliest expiry in those of `others` that follow cluster time.
    public private(set) var nextExpiry: ClusterTime?
    /// The earliest expiry in the rest of them, as a calendar time.
    package private(set) var nextCalendarExpiry: ClusterTime?
    /// By how much calendar time is ahead of cluster time.
    public internal(set) var downtime = Interval.zero
    /// Those of `payloads`.
    package private(set) var payloadSizes = BlockSizes()
    /// Which of `others` has payloads; nil while there are none.
    private var payloadOwner: Int?
    /// True if any of `others` follows rooms.
    package private(set) var followsRooms = false

    private struct Summary {
        let number: UInt8
        let type: any Service.Type
        let since: UInt32
        let keepsRecords: Bool
        let countsDowntime: Bool
        var values = ServiceSummary.empty
    }

    /// Creates the state before the first command. Entries and snapshots visit the services in this
    /// order.
    public init(_ types: [any Service.Type]) {
        others = types.map { $0.init() }
        summaries = types.map {
            Summary(
                number: $0.number, type: $0, since: $0.since, keepsRecords: $0.keepsRecords,
                countsDowntime: $0.countsDowntime)
        }
    }

    /// See `Service.configure`.
    mutating func configure(_ limits: StateLimits) {
        for index in others.indices { others[index].configure(limits) }
    }

    /// The same services, before their first command.
    var emptied: ServiceTable { ServiceTable(summaries.map(\.type)) }

    /// An estimate of the memory in use.
    public var byteCount: Int { chat.byteCount + otherByteCount }

    /// See `Service.nominalByteCount`.
    var nominalByteCount: Int { chat.nominalByteCount + otherNominalByteCount }

    /// See `Service.snapshotExcess`.
    private(set) var snapshotExcess = 0
    /// The part of that which `Service.keepsRecords` describes.
    private(set) var recordBytes = 0
    /// The rest belongs to the items of queues.
    var hasJobs: Bool { snapshotExcess > recordBytes }
    var callBytes: Int { index(of: Calls.number).map { summaries[$0].values.snapshotExcess } ?? 0 }

    public var sizes: [ServiceSize] {
        all.map { ServiceSize(name: Swift.type(of: $0).name, count: $0.count, bytes: $0.byteCount) }
    }

    private var all: [any Service] { [chat] + others }

    private func index(of number: UInt8) -> Int? {
        summaries.firstIndex { $0.number == number }
    }

    public func type(of number: UInt8) -> (any Service.Type)? {
        number == Chat.number ? Chat.self : index(of: number).map { summaries[$0].type }
    }

    /// The first cluster version that supports the service; `.max` for an unknown one.
    public func since(_ service: UInt8) -> UInt32 {
        if service == Chat.number { return 0 }
        return index(of: service).map { summaries[$0].since }
            ?? (service == Bulk.service ? 0 : .max)
    }

    public func traits(of request: ServiceMessage) -> CommandTraits {
        type(of: request.service)?.traits(ofEncoded: request) ?? CommandTraits(isValid: false)
    }

    func reach(of request: ServiceMessage) -> KeyReach {
        type(of: request.service)?.reach(of: request) ?? .key
    }

    // MARK: Reading

    /// The state of one service; nil if it is not in the table.
    public func state<S: Service>(of _: S.Type) -> S? {
        if S.self == Chat.self { return chat as? S }
        guard let index = index(of: S.number), summaries[index].type == S.self else { return nil }
        func read<Stored: Service>(_ stored: Stored) -> S { identityCast(stored, to: S.self) }
        return read(others[index])
    }

    /// Nil if no service can decode the query.
    public func answer(_ query: ServiceMessage, at time: ClusterTime) -> [UInt8]? {
        var work = 0
        return answer(query, at: time, work: &work)
    }

    /// See `ServiceBytes.answer(encoded:at:work:)`.
    func answer(_ query: ServiceMessage, at time: ClusterTime, work: inout Int) -> [UInt8]? {
        if query.service == Chat.number {
            return chat.answer(encoded: query, at: time + downtime, work: &work)
        }
        guard let index = index(of: query.service) else { return nil }
        let time = summaries[index].countsDowntime ? time + downtime : time
        return others[index].answer(encoded: query, at: time, work: &work)
    }

    /// See `Service.finalize`.
    func finalize(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        index(of: answer.service).map { others[$0].finalize(answer, at: time) } ?? answer
    }

    /// See `Service.quotesErasedData`.
    func quotesErasedData(_ answer: ServiceMessage) -> Bool {
        if answer.service == Chat.number { return chat.quotesErasedData(answer) }
        return index(of: answer.service).map { others[$0].quotesErasedData(answer) } ?? false
    }

    package var payloads: PayloadStore {
        payloadOwner.map { others[$0].payloads } ?? PayloadStore()
    }
    /// The service that has `payloads`.
    var payloadService: UInt8? { payloadOwner.map { summaries[$0].number } }

    /// Those of the blocks named by `find` that are stored, if the service has payloads.
    func payloadBlocks(of service: UInt8, _ find: (any Service) -> [UInt64]) -> [BlockReference] {
        guard let payloadOwner, payloadService == service, payloadSizes.stored > 0 else {
            return []
        }
        return find(others[payloadOwner]).compactMap(payloads.reference)
    }

    /// See `Service.users(ofPayloadBlock:)`.
    package func jobs(inBlock block: UInt64) -> PayloadUsers? {
        payloadOwner.flatMap { others[$0].users(ofPayloadBlock: block) }
    }

    /// See `Service.cannotFail`.
    func cannotFail(_ command: ServiceMessage, isFirst: Bool) -> Bool {
        if command.service == Chat.number {
            return chat.cannotFail(encoded: command, isFirst: isFirst)
        }
        guard let index = index(of: command.service) else { return false }
        return others[index].cannotFail(encoded: command, isFirst: isFirst)
    }

    /// See `Service.obstacle(toLeaving:others:)`.
    func obstacle(toLeaving member: NodeID, others rest: [NodeID]) -> MemberObstacle? {
        for service in others {
            if let obstacle = service.obstacle(toLeaving: member, others: rest) { return obstacle }
        }
        return nil
    }

    // MARK: Changing

    public mutating func apply(
        _ command: EncodedCommand, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ServiceReply {
        // An earlier command of the entry may have changed this.
        entry.reportsAllRoomChanges = followsRooms
        guard command.isCommand else { throw .malformed }
        if command.service == Chat.number { return try chat.apply(encoded: command, &entry) }
        guard let index = index(of: command.service) else { throw .malformed }
        defer { summarize(index) }
        guard command.service == Images.number else {
            return try others[index].apply(encoded: command, &entry)
        }
        let attachment = attachment(of: command, entry)
        if let room = attachment?.room, let reply = refusal(ofAttachmentTo: room, &entry) {
            return reply
        }
        let known = entry.roomChanges.count
        let reply = try others[index].apply(encoded: command, &entry)
        if entry.roomChanges.count > known {
            chat.rooms.describeRoom(of: &entry.roomChanges[known])
        }
        if let attachment, case .done(_, isSuccess: true) = reply {
            chat.rooms.noteAttachment(to: attachment.room, by: entry.caller, for: attachment.user)
        }
        return reply
    }

    /// Changes one service other than chat, in place; nil if it is not in the table.
    @discardableResult
    public mutating func change<S: Service, Result>(
        _: S.Type, _ body: (inout S) -> Result
    ) -> Result? {
        guard let index = index(of: S.number), summaries[index].type == S.self else { return nil }
        func change<Stored: Service>(_ stored: inout Stored) -> Result {
            modify(&stored, as: S.self, body)
        }
        defer { summarize(index) }
        return change(&others[index])
    }

    package mutating func changePayloads(_ body: (inout PayloadStore) -> Void) {
        guard let payloadOwner else { return }
        body(&others[payloadOwner].payloads)
        summarize(payloadOwner)
    }

    mutating func giveUp(_ loss: BlockLoss, _ entry: inout AppliedEntry) {
        switch loss {
        case .messages(let room, let range):
            meteringChat(&entry) { _ = $0.rooms.giveUp(range, in: room, &$1) }
            entry.changed.append(ServiceKey(Chat.number, TextKey("\(room)")))
        case .payloads(let block):
            guard let payloadOwner else { return }
            metering(payloadOwner, &entry) { $0.giveUp(payloadBlock: block, &$1) }
        }
    }

    mutating func cancel(
        _ ticket: Ticket, of service: UInt8, _ key: String, _ entry: inout AppliedEntry
    ) {
        guard let index = index(of: service) else { return }
        metering(index, &entry, key: key) { $0.cancel(ticket, of: key, &$1) }
    }

    mutating func hide(endedBy time: ClusterTime) {
        for index in others.indices where summaries[index].countsDowntime {
            others[index].hide(endedBy: time)
        }
    }

    mutating func expire(_ entry: inout AppliedEntry, onlyByCalendar: Bool = false) {
        for index in others.indices where summaries[index].countsDowntime || !onlyByCalendar {
            metering(index, &entry) { $0.expire(&$1) }
        }
        entry.reportsAllRoomChanges = followsRooms
        meteringChat(&entry) { $0.expire(&$1) }
        if !entry.roomChanges.isEmpty { reactToRoomChanges(&entry) }
    }

    mutating func endSession(
        _ session: SessionID, _ reason: SessionEnd, _ entry: inout AppliedEntry
    ) {
        meteringChat(&entry) { $0.endSession(session, reason, &$1) }
        for index in others.indices {
            metering(index, &entry) { $0.endSession(session, reason, &$1) }
        }
    }

    /// Called at the end of every entry.
    mutating func finish(_ entry: inout AppliedEntry) {
        meteringChat(&entry) { $0.finish(&$1) }
        if !entry.roomChanges.isEmpty { reactToRoomChanges(&entry) }
    }

    /// Passes on the changes that chat has reported. Within a batch, this would invalidate what
    /// `cannotFail` has promised about its later commands.
    mutating func reactToRoomChanges(_ entry: inout AppliedEntry) {
        if followsRooms, let revocations = state(of: Revocations.self), revocations.count > 0 {
            let never = WallTime(milliseconds: .max)
            entry.isRevoked = {
                revocations.isRevoked(Access(issuer: $0, user: $1, issued: $2, expires: never))
            }
        }
        for change in exchange(&entry.roomChanges, with: []) {
            for index in others.indices
            where summaries[index].values.followsRooms || change.kind == .roomDeleted {
                metering(index, &entry) { $0.react(to: change, &$1) }
            }
        }
        entry.isRevoked = nil
    }

    /// Restores the next part of a service from a snapshot.
    mutating func restore(
        _ kind: UInt8, of service: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        if service == Chat.number { return try chat.restore(kind, from: &reader, at: stamp) }
        guard let index = index(of: service) else { throw .malformed }
        try others[index].restore(kind, from: &reader, at: stamp)
        summarize(index)
    }

    /// Modifies a service and meters the change in size under `key`, or else under the keys that
    /// the service reports as changed. What the service has metered itself is left out.
    private mutating func metering(
        _ index: Int, _ entry: inout AppliedEntry, key: String? = nil,
        _ change: (inout any Service, inout AppliedEntry) -> Void
    ) {
        let before = summaries[index]
        let known = entry.changed.count
        let metered = entry.stateChanges.count
        change(&others[index], &entry)
        summarize(index)
        guard entry.isMetered else { return }
        let keys = key.map { [TextKey($0)] } ?? entry.changed[known...].map(\.key)
        let expected = entry.stateChanges[metered...].reduce(before.values.byteCount) {
            $0 + $1.bytes
        }
        entry.meter(summaries[index].values.byteCount - expected, of: before.number, keys: keys)
    }

    private mutating func meteringChat(
        _ entry: inout AppliedEntry, _ change: (inout Chat, inout AppliedEntry) -> Void
    ) {
        guard entry.isMetered else { return change(&chat, &entry) }
        let before = chat.byteCount
        change(&chat, &entry)
        entry.meter(chat.byteCount - before, of: Chat.number, keys: [])
    }

    /// Must follow every change of one of `others`.
    private mutating func summarize(_ index: Int) {
        let new = others[index].summary
        let old = exchange(&summaries[index].values, with: new)
        otherByteCount += new.byteCount - old.byteCount
        otherNominalByteCount += new.nominalByteCount - old.nominalByteCount
        evictableBytes += new.evictableBytes - old.evictableBytes
        if new.snapshotExcess != old.snapshotExcess {
            let growth = new.snapshotExcess - old.snapshotExcess
            snapshotExcess += growth
            if summaries[index].keepsRecords { recordBytes += growth }
        }
        if payloadOwner ?? index == index {
            payloadSizes = new.payloadSizes
            payloadOwner = payloadSizes == BlockSizes() ? nil : index
        }
        if new.followsRooms != old.followsRooms {
            followsRooms = summaries.contains { $0.values.followsRooms }
        }
        guard new.nextExpiry != old.nextExpiry else { return }
        let countsDowntime = summaries[index].countsDowntime
        let next: ClusterTime? = summaries.reduce(nil) {
            $1.countsDowntime == countsDowntime ? earliest($0, $1.values.nextExpiry) : $0
        }
        if countsDowntime { nextCalendarExpiry = next } else { nextExpiry = next }
    }
}

extension ServiceTable {
    /// The cached values agree with the services.
    func checkInvariants(_ check: inout Invariants) {
        var bytes = 0
        var nominalBytes = 0
        var expiry: ClusterTime?
        var calendarExpiry: ClusterTime?
        for service in others {
            bytes += service.byteCount
            nominalBytes += service.nominalByteCount
            if Swift.type(of: service).countsDowntime {
                calendarExpiry = earliest(calendarExpiry, service.nextExpiry)
            } else {
                expiry = earliest(expiry, service.nextExpiry)
            }
        }
        check(
            "the sizes of the services add up",
            otherByteCount == bytes && otherNominalByteCount == nominalBytes)
        check(
            "the leader knows what it can evict",
            evictableBytes == others.reduce(0) { $0 + $1.evictableBytes })
        check(
            "the leader knows the next expiry of any service",
            nextExpiry == expiry && nextCalendarExpiry == calendarExpiry)
        checkSummaries(&check)
    }

    /// The invariants of the services whose types the base knows.
    func checkNamedServices(_ check: inout Invariants) {
        chat.rooms.checkInvariants(&check)
        state(of: Images.self)?.checkInvariants(&check)
        chat.clusters.checkInvariants(&check)
        state(of: Registers.self)?.checkInvariants(&check)
    }

    private func checkSummaries(_ check: inout Invariants) {
        var excess = 0
        var sizes = BlockSizes()
        var owner: Int?
        var follows = false
        for (index, service) in others.enumerated() {
            let actual = service.summary
            let cached = summaries[index].values
            check(
                "a service is summarized after each change",
                cached.byteCount == actual.byteCount && cached.nextExpiry == actual.nextExpiry
                    && cached.followsRooms == actual.followsRooms)
            excess += actual.snapshotExcess
            sizes.replace(with: actual.payloadSizes)
            if actual.payloadSizes != BlockSizes() { owner = index }
            if actual.followsRooms { follows = true }
        }
        check("the snapshot excess of the services adds up", snapshotExcess == excess)
        check("the payloads are found", payloadSizes == sizes && payloadOwner == owner)
        check("room changes are reported while a service follows them", followsRooms == follows)
    }
}

extension ServiceTable: Equatable {
    public static func == (a: ServiceTable, b: ServiceTable) -> Bool {
        func isEqual<Value: Equatable>(_ a: Value, _ b: Any) -> Bool { a == b as? Value }
        return a.downtime == b.downtime && a.all.elementsEqual(b.all) { isEqual($0, $1) }
    }
}

extension ServiceTable {
    /// The remaining parts of a snapshot. Each service is written as its number, its parts, and a
    /// 0.
    struct Parts: SnapshotParts {
        /// The last one is written next.
        fileprivate var services: [(number: UInt8, parts: any SnapshotParts)]
        fileprivate var hasStarted = false

        mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let last = services.indices.last else { return false }
            let number = services[last].number
            if !hasStarted { writer.item { $0.write(byte: number) } }
            hasStarted = services[last].parts.writeNext(to: &writer)
            if !hasStarted {
                writer.item { $0.write(byte: 0) }
                services.removeLast()
            }
            return true
        }
    }

    /// Leaves out the services that this cluster version lacks, so that the previous release can
    /// read the snapshot.
    func makeParts(version: UInt32) -> Parts {
        let known = all.filter { Swift.type(of: $0).since <= version }
        return Parts(services: known.reversed().map { (Swift.type(of: $0).number, $0.makeParts()) })
    }
}

/// The size of one service.
public struct ServiceSize: Equatable, Sendable {
    public let name: String
    /// The number of items, such as rooms or locks.
    public let count: Int
    /// An estimate of the memory in use.
    public let bytes: Int
}
