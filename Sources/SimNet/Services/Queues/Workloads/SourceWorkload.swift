/// Subscribes a queue to all rooms, and works on its jobs. It often gives that source a small limit,
/// so that events are skipped. Other sources come and go.
struct SourceWorkload: ServiceWorkload {
    static let queue = "events"
    /// The ID of the source that gets all events, and is never deleted.
    static let source = "all"

    private let options: WorkloadOptions
    private var work: [QueueReceipt] = []
    private var isDefined = false
    /// The source has caught up since faults stopped, unless the state is too full for that.
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    var hasFollowUp: Bool { !work.isEmpty }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        if let receipt = work.popLast() {
            let fails = !isQuiescing && prng.chance(1, in: 8)
            return command(fails ? .giveBack(receipt, delay: .zero) : .acknowledge([receipt]))
        }
        var all = SourceDefinition(rooms: "")
        all.attempts = Queues.attempts.upperBound
        var receive = ReceiveOptions()
        receive.count = prng.pick([1, 3, 20])
        receive.visibility = .seconds(options.timeScale)
        receive.wait = .milliseconds(prng.pick([0, 300]))
        if isQuiescing {
            return command(prng.chance(1, in: 2) ? .putSource(Self.source, all) : .receive(receive))
        }
        let id = "other \(prng.below(2))"
        switch isDefined ? prng.below(20) : 0 {
        case 0, 1:
            all.limit = prng.pick([1, 3, 8, all.limit])
            return command(.putSource(Self.source, all))
        case 2:
            var other = SourceDefinition(
                rooms: prng.pick(["", "r", "room 1", "room g", "backend"]))
            other.events = other.events.filter { $0 == .edited || prng.chance(1, in: 2) }
            other.priority = prng.pick([0, 9])
            other.limit = prng.pick([4, other.limit])
            return command(.putSource(id, other))
        case 3: return command(.deleteSource(id))
        case 4: return .queues(prng.pick([.source(id), .sources(after: "")]), Self.queue)
        default: return command(.receive(receive))
        }
    }

    private func command(_ command: QueueCommand) -> ServiceMessage { .queue(Self.queue, command) }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch answer.answer(of: Queues.self) {
        case .received(let found)?: work += found.map(\.receipt)
        case .source(let source)? where source.id == Self.source:
            isDefined = true
            isSatisfied = isQuiescing && (source.gaps == 0 || source.status == .stateFull)
        case .source?, .sources?, .sourceDeleted?, .notFound?, .notModerator?, .tooMany?, .empty?,
            .acknowledged?, .givenBack?, .stale?:
            break
        default: return false
        }
        return true
    }
}

/// The workloads for sources and for jobs with names. They need chat clients beside them, so they
/// are not among `serviceSimulations`.
package let sourceAndKeySimulations = [
    ServiceSimulation(Queues.number, SourceWorkload.self),
    ServiceSimulation(Queues.number, KeyWorkload.self),
    ServiceSimulation(Queues.number, MixedQueueWorkload.self),
]
