/// Subscribes a queue to all finished uploads, and works on its jobs. It often gives the source a small
/// limit, so that uploads are skipped.
struct UploadJobWorkload: ServiceWorkload {
    static let queue = "uploads"
    static let source = "all"

    private let options: WorkloadOptions
    private var work: [QueueReceipt] = []
    private var isDefined = false
    /// The source has caught up since faults stopped, unless the state is too full for that.
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    var hasFollowUp: Bool { !work.isEmpty }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        if let receipt = work.popLast() { return .queue(Self.queue, .acknowledge([receipt])) }
        guard isDefined, !prng.chance(1, in: isQuiescing ? 2 : 8) else {
            var definition = SourceDefinition(rooms: "")
            definition.events = [.attachment, .image]
            definition.attempts = Queues.attempts.upperBound
            if !isQuiescing { definition.limit = prng.pick([1, 2, definition.limit]) }
            return .queue(Self.queue, .putSource(Self.source, definition))
        }
        var receive = ReceiveOptions()
        receive.count = prng.pick([1, 5])
        receive.visibility = .seconds(options.timeScale)
        return .queue(Self.queue, .receive(receive))
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch answer.answer(of: Queues.self) {
        case .received(let found)?: work += found.map(\.receipt)
        case .source(let source)?:
            isDefined = true
            isSatisfied = isQuiescing && (source.gaps == 0 || source.status == .stateFull)
        case .tooMany?, .empty?, .acknowledged?, .stale?: break
        default: return false
        }
        return true
    }
}

package let uploadJobSimulation = ServiceSimulation(Queues.number, UploadJobWorkload.self)
