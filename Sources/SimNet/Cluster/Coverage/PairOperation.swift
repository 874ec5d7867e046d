/// One command or query, as the pair coverage sees it.
///
/// Its kind comes from `MessageCounts` and its fields from reflection, so a new command or option
/// needs no change here.
struct PairOperation: Sendable {
    struct Object: Hashable, Sendable {
        let service: UInt8
        let key: String
    }

    /// For example, `queue.send`.
    let kind: String
    let object: Object
    /// Whether each named field is set: neither nil, false, zero nor empty.
    private(set) var fields: [(name: String, isSet: Bool)] = []
    private(set) var job: UInt64?
    /// Its place in its request.
    private(set) var packaging: Set<Circumstance> = []

    /// The names of all kinds, without the envelopes, which belong to no service.
    static let kinds = kinds(in: MessageCounts()).map(\.name)

    /// The operations of a request; none if it is invalid.
    static func all(in request: ClientRequest) -> [PairOperation] {
        switch request {
        case .openSession: return []
        case .service(let message, let numbering):
            var operations = all(in: message, numbering == nil ? [] : [.numbered])
            for later in operations.indices {
                let object = operations[later].object
                guard let earlier = operations[..<later].lastIndex(where: { $0.object == object })
                else { continue }
                operations[earlier].packaging.insert(.beforeSibling)
                operations[later].packaging.insert(.afterSibling)
            }
            return operations
        case .watch(let query, _, _): return all(in: query, [.asWatch])
        case .chat(let chat): return one(request, room(in: chat), chat, [.alone])
        case .images: return one(request, Object(service: Images.number, key: ""), nil, [.alone])
        }
    }

    /// The operations of a command in the log.
    static func all(logged message: ServiceMessage) -> [PairOperation] {
        guard message.roomCommand == nil, let command = message.command(to: Chat.self) else {
            return all(in: message, [])
        }
        let kind: String
        switch command {
        case .createRoom: kind = "createRoom"
        case .join: kind = "joinRoom"
        case .leave: kind = "leaveRoom"
        case .send: kind = "sendMessage"
        case .deleteRoom: kind = "deleteRoom"
        default: return []
        }
        return [PairOperation(kind: "chat." + kind, object: room(in: command))]
    }

    /// The room that a chat request, command or reply is about.
    static func room(in value: Any) -> Object {
        let ids = leaves(of: value).filter { $0.value is UniqueID }
        let id = (ids.first { $0.label == "room" } ?? ids.first)?.value as? UniqueID
        return Object(service: Chat.number, key: id?.description ?? "")
    }

    private static func all(
        in message: ServiceMessage, _ packaging: Set<Circumstance>
    ) -> [PairOperation] {
        if message.bulk != nil { return message.operations.flatMap { all(in: $0, [.inBulk]) } }
        guard RequestRules.isValid(message) != false else { return [] }
        if let batch = message.batch {
            let added = Circumstance.all([
                .inBatch: true, .withKey: batch.key != nil,
                .inBatchInBulk: packaging.contains(.inBulk),
            ])
            return batch.commands.flatMap { all(in: $0, packaging.union(added)) }
        }
        func decode<S: Service>(_: S.Type) -> Any? {
            if message.isQuery { return try? S.Query(decoding: message.body) }
            return message.command(to: S.self)
        }
        var value: Any?
        if message.service == Chat.number {
            value = message.isQuery ? message.chatQuery?.subject : message.roomCommand?.action
        } else if let service = Services.empty.type(of: message.service) {
            value = decode(service)
        }
        return one(
            .service(message, request: nil), Object(service: message.service, key: message.key),
            value, packaging.isEmpty ? [.alone] : packaging)
    }

    private static func one(
        _ request: ClientRequest, _ object: Object, _ value: Any?, _ packaging: Set<Circumstance>
    ) -> [PairOperation] {
        var counts = MessageCounts()
        counts.count(request)
        guard let kind = kinds(in: counts).first(where: { $0.count > 0 }) else { return [] }
        var operation = PairOperation(kind: kind.name, object: object, packaging: packaging)
        guard let value else { return [operation] }
        for leaf in leaves(of: value) {
            let label = leaf.label
            let field = leaf.value
            if operation.job == nil {
                operation.job = field as? UInt64 ?? (field as? [QueueReceipt])?.first?.message
            }
            guard let label, !label.hasPrefix("."), let isSet = isSet(field) else { continue }
            operation.fields.append((label, isSet))
        }
        return [operation]
    }

    private static func kinds(in counts: MessageCounts) -> [Statistics.Count] {
        var statistics = Statistics()
        counts.report(to: &statistics)
        return statistics.requests.filter { $0.name.utf8.contains(UInt8(ascii: ".")) }
    }

    private static func leaves(of value: Any, label: String? = nil) -> [Mirror.Child] {
        let mirror = Mirror(reflecting: value)
        guard [.struct, .enum, .tuple].contains(mirror.displayStyle),
            !(value is Interval || value is UniqueID)
        else { return [(label, value)] }
        return mirror.children.flatMap { leaves(of: $0.value, label: $0.label) }
    }

    /// Nil for a field that is not an option, such as an ID or a body.
    private static func isSet(_ field: Any) -> Bool? {
        let mirror = Mirror(reflecting: field)
        if mirror.displayStyle == .optional { return !mirror.children.isEmpty }
        switch field {
        case let flag as Bool: return flag
        case let number as Int: return number != 0
        case let interval as Interval: return interval != .zero
        case let text as String: return !text.isEmpty
        default: return nil
        }
    }
}
