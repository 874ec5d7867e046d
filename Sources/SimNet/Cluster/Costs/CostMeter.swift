/// Adds up what the nodes of a run do, once the cluster has started and until the clients wind down.
struct CostMeter: Sendable {
    static let columns = [
        "requests", "refusals", "latency-us", "messages", "syncs", "written-KB", "ticks",
        "elections",
    ]
    private static let start = Interval.seconds(3).nanoseconds

    private var requests = 0
    private var refusals = 0
    private var messages = 0
    private var syncs = 0
    private var bytes = 0
    private var ticks = 0
    private var elections = 0
    /// The time in nanoseconds and the number of the answers to requests that do not ask to wait.
    private var answers = (time: 0, count: 0)
    /// When the latest such request of each connection arrived, until it is answered.
    private var arrivals: [ConnectionID: Int64] = [:]

    /// In the order of `columns`.
    var values: [Int] {
        let latency = answers.time / max(answers.count, 1) / 1_000
        return [requests, refusals, latency, messages, syncs, bytes / 1_000, ticks, elections]
    }

    mutating func record(_ event: NodeEvent, _ effects: [NodeEffect], at now: Int64) {
        guard now >= Self.start else { return }
        if case .tick = event { ticks += 1 }
        if case .request(let connection, let request) = event {
            requests += 1
            arrivals[connection] = request.maxWait == .zero ? now : nil
        }
        for effect in effects {
            switch effect {
            case .send(_, let message):
                messages += 1
                if case .images(.bully(.election)) = message { elections += 1 }
            case .note(.roleChanged(.leader, _, _)): elections += 1
            case .reply(let connection, let message): record(message, to: connection, at: now)
            case .deliver(let connections, let message) where message.isRoomList:
                for connection in connections { record(message, to: connection, at: now) }
            default: break
            }
        }
    }

    private mutating func record(
        _ answer: ServerMessage, to connection: ConnectionID, at now: Int64
    ) {
        if answer.failure?.isTransient == true { refusals += 1 }
        guard let arrival = arrivals.removeValue(forKey: connection) else { return }
        answers = (answers.time + Int(now - arrival), answers.count + 1)
    }

    mutating func record(_ operation: FileOperation, at now: Int64) {
        guard now >= Self.start else { return }
        switch operation {
        case .append(_, let data), .write(_, _, let data), .overwrite(_, let data):
            bytes += data.count
        case .sync, .syncDirectory: syncs += 1
        default: break
        }
    }
}
