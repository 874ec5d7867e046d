/// Counts the events of nodes, the requests of clients, and their responses and errors, by kind.
///
/// No list of kinds can go stale. Those of requests and service answers are found by probing their
/// decoders, and the others come from exhaustive switches.
package struct MessageCounts: Sendable {
    private var counts = [UInt64](repeating: 0, count: MessageKinds.shared.names.count)
    private var errors = [UInt64](repeating: 0, count: RequestError.allCases.count)
    private var events = [UInt64](repeating: 0, count: EventKind.allCases.count)
    private let kinds = MessageKinds.shared

    package init() {}

    package mutating func count(_ event: NodeEvent) { events[EventKind(event).rawValue] += 1 }

    package mutating func count(_ request: ClientRequest) {
        switch request {
        case .openSession: count(kind: .openSession)
        case .chat(let request): count(.chatRequest, request.encoded().first)
        case .images(let request): count(.imageRequest, request.encoded().first)
        case .watch(let query, _, _):
            count(kind: .watch)
            count(query)
        case .service(let message, let numbering):
            if numbering != nil { count(kind: .numbered) }
            if let call = message.call { count(kind: call.isAttempt ? .attempt : .call) }
            if let bulk = message.bulk {
                count(kind: .bulk)
                for case .message(let part) in bulk.items { count(.service(part, request: nil)) }
                return
            }
            guard let batch = message.batch else { return count(message) }
            count(kind: batch.key == nil ? .batch : .batchWithKey)
            for command in batch.commands { count(command) }
        }
    }

    package mutating func count(_ response: ServerMessage) {
        switch response {
        case .sessionOpened: count(kind: .sessionOpened)
        case .positionRequired: count(kind: .positionRequired)
        case .answered(let answer): count(answer)
        case .serviceFailed(_, _, let error), .failed(let error): count(error)
        case .chat(let reply):
            let (kind, error) = ChatReplyKind.of(reply)
            count(.chatReply, kind.rawValue)
            if let error { count(error) }
        case .images(let reply):
            count(.imageReply, ImageReplyKind(reply).rawValue)
            if case .failed(let error, _) = reply { count(error) }
        }
    }

    /// Stores the counts, including those that are zero.
    package func report(to statistics: inout Statistics) {
        let all = zip(kinds.names, counts).map { Statistics.Count(name: $0, count: $1) }
        statistics.requests = all.indices.filter { kinds.isRequest[$0] }.map { all[$0] }
        statistics.responses = all.indices.filter { !kinds.isRequest[$0] }.map { all[$0] }
        statistics.nodeEvents = zip(Self.eventNames, events).map(Statistics.Count.init)
        statistics.errors = zip(Self.errorNames, errors).map {
            Statistics.Count(name: $0, count: $1)
        }
    }

    private static let eventNames = EventKind.allCases.map { "\($0)" }
    private static let errorNames = RequestError.allCases.map { "\($0)" }

    private mutating func count(_ error: RequestError) { errors[Int(error.rawValue)] += 1 }

    private mutating func count(kind: GeneralKind) { count(.general, kind.rawValue) }

    private mutating func count(_ message: ServiceMessage) {
        let service = message.service
        // Those of chat follow the kind byte of `ChatCommand.room` and `ChatAnswer.room`.
        let offset = service == Chat.number && (message.isAnswer || !message.isQuery) ? 1 : 0
        count(
            message.isAnswer
                ? .answer(service) : message.isQuery ? .query(service) : .command(service),
            message.body.dropFirst(offset).first)
    }

    private mutating func count(_ family: MessageKinds.Family, _ kind: UInt8?) {
        if let index = kinds.index(family, kind ?? 0) { counts[index] += 1 }
    }
}

/// The names of all kinds of messages, and the position of each among them.
private struct MessageKinds: Sendable {
    /// The messages that share one range of kind bytes.
    enum Family {
        case general
        case chatRequest
        case imageRequest
        case chatReply
        case imageReply
        case command(UInt8)
        case query(UInt8)
        case answer(UInt8)

        var number: Int {
            switch self {
            case .general: 0
            case .chatRequest: 1
            case .imageRequest: 2
            case .chatReply: 3
            case .imageReply: 4
            case .command(let service): 5 + Int(service) * 3
            case .query(let service): 6 + Int(service) * 3
            case .answer(let service): 7 + Int(service) * 3
            }
        }
    }

    static let shared = MessageKinds()

    private(set) var names: [String] = []
    private(set) var isRequest: [Bool] = []
    /// By family and kind byte.
    private var indexes: [[Int?]] = []

    private init() {
        for kind in GeneralKind.allCases {
            let isResponse = kind == .sessionOpened || kind == .positionRequired
            add("\(kind)", .general, kind.rawValue, isRequest: !isResponse)
        }
        add(ChatRequest.self, "chat", .chatRequest, isRequest: true)
        add(ImageRequest.self, "transfer", .imageRequest, isRequest: true)
        for kind in ChatReplyKind.allCases {
            add("chat.\(kind)", .chatReply, kind.rawValue, isRequest: false)
        }
        for kind in ImageReplyKind.allCases {
            add("transfer.\(kind)", .imageReply, kind.rawValue, isRequest: false)
        }
        add(BatchAnswer.self, "batch", .answer(0), isRequest: false)
        add(RoomCommand.Action.self, "room", .command(Chat.number), isRequest: true)
        // Kind 6 stands for a signal, which is counted as a chat request, and 10 for a listed inbox.
        let queries = [
            "rooms", "room", "history", "members", "users", nil, "message", "changes", "inbox",
            nil, "roster", "badge",
        ]
        for case (let kind, let name?) in zip(UInt8(1)..., queries) {
            add("room.query.\(name)", .query(Chat.number), kind, isRequest: true)
        }
        add(RoomAnswer.self, "room", .answer(Chat.number), isRequest: false)
        for number in 1...UInt8.max where number != Chat.number {
            if let service = Services.empty.type(of: number) { add(service) }
        }
    }

    func index(_ family: Family, _ kind: UInt8) -> Int? {
        let row = family.number
        let column = Int(kind)
        return row < indexes.count && column < indexes[row].count ? indexes[row][column] : nil
    }

    private mutating func add<S: Service>(_: S.Type) {
        // Clients cannot address a service without commands.
        guard S.Command.self != Nothing.self else { return }
        add(S.Command.self, S.name, .command(S.number), isRequest: true)
        // A query without bytes counts as kind 0.
        if (try? S.Query(decoding: [])) != nil {
            add("\(S.name).query", .query(S.number), 0, isRequest: true)
        }
        add(S.Query.self, "\(S.name).query", .query(S.number), isRequest: true)
        add(S.Answer.self, S.name, .answer(S.number), isRequest: false)
    }

    /// Adds each case of an enum. Its decoder calls an unknown kind byte malformed, and a known one
    /// at worst truncated. Filler bytes then yield a value, which knows its name.
    private mutating func add<Value: Wire>(
        _: Value.Type, _ prefix: String, _ family: Family, isRequest: Bool
    ) {
        for kind in 0...UInt8.max {
            do throws(DecodeError) { _ = try Value(decoding: [kind]) } catch {
                guard error == .truncated else { continue }
            }
            let samples = [UInt8(0), 1].compactMap { filler in
                var reader = ByteReader([kind] + Array(repeating: filler, count: 256))
                return try? Value(from: &reader)
            }
            let name = samples.first.map { String("\($0)".prefix { $0 != "(" }) } ?? "kind\(kind)"
            add("\(prefix).\(name)", family, kind, isRequest: isRequest)
        }
    }

    private mutating func add(_ name: String, _ family: Family, _ kind: UInt8, isRequest: Bool) {
        while indexes.count <= family.number { indexes.append([]) }
        while indexes[family.number].count <= kind { indexes[family.number].append(nil) }
        indexes[family.number][Int(kind)] = names.count
        names.append(name)
        self.isRequest.append(isRequest)
    }
}

/// The kinds of messages that belong to no service.
private enum GeneralKind: UInt8, CaseIterable {
    case openSession
    case numbered
    case watch
    case batch
    case batchWithKey
    case bulk
    case call
    case attempt
    case sessionOpened
    case positionRequired
}

private enum ChatReplyKind: UInt8, CaseIterable {
    case roomsList
    case roomsPage
    case globalRoomsList
    case roomCreated
    case createFailed
    case joined
    case joinFailed
    case left
    case leaveFailed
    case messageSent
    case messageFailed
    case newMessage
    case memberJoined
    case memberLeft
    case deletionBegun
    case deletionDone
    case deletionFailed
    case roomDeleted
    case answer
    case watching
    case unwatched
    case watchEnded
    case history
    case changeDone
    case messageChanged
    case readPosition
    case signal
    case listening
    case stoppedListening
    case requestFailed
    case markedRead
    case roomNotice
    case inboxChanged
    case watcherBanned
    case restrictionChanged

    static func of(_ reply: ChatReply) -> (ChatReplyKind, RequestError?) {
        switch reply {
        case .roomsList: (.roomsList, nil)
        case .roomsPage: (.roomsPage, nil)
        case .globalRoomsList: (.globalRoomsList, nil)
        case .roomCreated: (.roomCreated, nil)
        case .createFailed(let error, _): (.createFailed, error)
        case .joined: (.joined, nil)
        case .joinFailed(_, let error, _): (.joinFailed, error)
        case .left: (.left, nil)
        case .leaveFailed(_, let error): (.leaveFailed, error)
        case .messageSent: (.messageSent, nil)
        case .messageFailed(_, _, let error, _): (.messageFailed, error)
        case .newMessage: (.newMessage, nil)
        case .memberJoined: (.memberJoined, nil)
        case .memberLeft: (.memberLeft, nil)
        case .deletionBegun: (.deletionBegun, nil)
        case .deletionDone: (.deletionDone, nil)
        case .deletionFailed(_, _, let error, _): (.deletionFailed, error)
        case .roomDeleted: (.roomDeleted, nil)
        case .answer: (.answer, nil)
        case .watching: (.watching, nil)
        case .unwatched: (.unwatched, nil)
        case .watchEnded: (.watchEnded, nil)
        case .history: (.history, nil)
        case .changeDone: (.changeDone, nil)
        case .messageChanged: (.messageChanged, nil)
        case .readPosition: (.readPosition, nil)
        case .signal: (.signal, nil)
        case .listening: (.listening, nil)
        case .stoppedListening: (.stoppedListening, nil)
        case .requestFailed(_, let error): (.requestFailed, error)
        case .markedRead: (.markedRead, nil)
        case .roomNotice: (.roomNotice, nil)
        case .inboxChanged: (.inboxChanged, nil)
        case .watcherBanned: (.watcherBanned, nil)
        case .restrictionChanged: (.restrictionChanged, nil)
        }
    }
}

private enum ImageReplyKind: UInt8, CaseIterable {
    case readyForPiece
    case safe
    case wrongOffset
    case bytes
    case notFound
    case failed

    init(_ reply: ImageReply) {
        self =
            switch reply {
            case .readyForPiece: .readyForPiece
            case .safe: .safe
            case .wrongOffset: .wrongOffset
            case .bytes: .bytes
            case .notFound: .notFound
            case .failed: .failed
            }
    }
}
