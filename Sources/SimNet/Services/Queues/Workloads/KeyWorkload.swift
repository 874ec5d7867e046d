/// Sends, replaces, looks up and cancels jobs under two names, and works on them.
struct KeyWorkload: ServiceWorkload {
    static let queue = "keyed"

    private let options: WorkloadOptions
    private var work: [QueueReceipt] = []
    private(set) var isSatisfied = false

    init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        let name = prng.pick(["a", "a", "a", "b/\u{E9}"])
        if isQuiescing { return .queue(Self.queue, .cancelNamed(name)) }
        if !work.isEmpty, prng.chance(1, in: 3) {
            let receipt = work.removeFirst()
            let delay = prng.pick([.zero, .milliseconds(300), RequestRules.jobDelays.upperBound])
            let commands: [QueueCommand] = [
                .acknowledge([receipt]), .acknowledge([receipt]), .giveBack(receipt, delay: delay),
                .fail(receipt, JobFailure(isFinal: true)),
            ]
            return .queue(Self.queue, prng.pick(commands))
        }
        switch prng.below(12) {
        case 0: return .queue(Self.queue, .cancelNamed(name))
        case 1, 2: return .queues(.named(name), Self.queue)
        case 3..<7:
            var receive = ReceiveOptions()
            receive.count = 2
            receive.visibility = options.randomDuration(1_000..<4_000, &prng)
            receive.wait = .milliseconds(prng.pick([0, 300]))
            receive.isProvisional = receive.wait > .zero && prng.chance(1, in: 2)
            return .queue(Self.queue, .receive(receive))
        default: return .queue(Self.queue, .send(message(name, &prng)))
        }
    }

    private func message(_ name: String, _ prng: inout Prng) -> NewMessage {
        var message = NewMessage(options.message(name))
        message.jobKey = name
        message.replaces = prng.chance(2, in: 3)
        message.attempts = Queues.attempts.upperBound
        if prng.chance(1, in: 5) { message.options.group = prng.pick(["g", "h"]) }
        if prng.chance(1, in: 5) { message.options.keep = .seconds(3) }
        if prng.chance(1, in: 8) { message.limit = prng.int(in: 1..<4) }
        switch prng.below(10) {
        case 0: message.delay = RequestRules.jobDelays.upperBound
        case 1: message.delay = options.randomDuration(1..<2_000, &prng)
        case 2, 3: message.at = options.timeInRun(&prng)
        default: break
        }
        return message
    }

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        isSatisfied = isQuiescing
        switch answer.answer(of: Queues.self) {
        case .received(let found)?: work += found.map(\.receipt)
        case .sent?, .replaced?, .full?, .job?, .notFound?, .canceled?, .empty?, .acknowledged?,
            .givenBack?, .stale?:
            break
        default: return false
        }
        return true
    }
}
