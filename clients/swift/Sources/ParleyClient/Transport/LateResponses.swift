/// The responses to those attempts of one call that were sent, and then canceled or timed out.
///
/// A node does not revoke a grant once it has written the response, nor one with an idempotency
/// key. Only that response says what to give back, so it is still read.
@Loop
final class LateResponses {
    /// For how many seconds a response is awaited after its caller has stopped waiting.
    static let seconds = 3.0
    /// After this many seconds, it may be lost.
    static let overdueSeconds = 0.5

    /// The call's key. No other call may use its slot while the key may be needed.
    var key: CallKey?
    private(set) var answers: [Parley.Answer] = []
    private var pending = 0
    private let changed = AsyncCondition()
    /// Every attempt that was sent has got a definite response in time.
    private(set) var isEmpty = true
    /// The outcome of an attempt has stayed unknown.
    private(set) var isInDoubt = false

    nonisolated init() {}

    /// Runs `read` in a task of its own. It returns nil if the request was not applied.
    func add(_ read: @escaping @Loop (_ deadline: Double) async throws -> Parley.Answer?) {
        isEmpty = false
        pending += 1
        spawn { [self] in
            do {
                if let answer = try await read(now() + Self.seconds) {
                    answers.append(answer)
                    if answer.isTemporary, answer.mayBeDone { isInDoubt = true }
                }
            } catch {
                isInDoubt = true
            }
            pending -= 1
            changed.notify()
        }
    }

    /// Notes an attempt that may have been applied, and whose response will not come.
    func markInDoubt() {
        isEmpty = false
        isInDoubt = true
    }

    func releaseSlot() { exchange(&key, with: nil)?.slot.release() }

    /// Returns false if a response is still awaited at the deadline.
    func wait(until deadline: Double) async throws -> Bool {
        try await changed.wait(until: deadline) { pending == 0 }
    }

    /// The responses that report a success.
    func successes() async throws -> [Parley.Answer] {
        _ = try await wait(until: .infinity)
        return answers.filter { !$0.isForeign && (200..<300).contains($0.status) }
    }
}
