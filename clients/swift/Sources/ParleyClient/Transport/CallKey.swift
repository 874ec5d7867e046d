import Foundation

/// Carries one call at a time, each with a higher number.
///
/// The cluster remembers only a slot's latest number and its answer, and never executes a lower one.
@Loop
final class Slot {
    private static var free: [Slot] = []

    /// 16 hexadecimal digits.
    let name = String(UInt64.random(in: (1 << 60)...UInt64.max), radix: 16)
    private var number = 0

    /// Always call `release` when the slot's last call has ended.
    static func take() -> Slot { free.popLast() ?? Slot() }

    func release() { Self.free.append(self) }

    func nextNumber() -> Int {
        number += 1
        return number
    }
}

/// The latest point of its log that a cluster has named in a 428.
///
/// A call says that it began after such a point, so that the cluster can refuse one that it may have
/// executed and forgotten. Position 0 is never executed, and only asks for a position.
@Loop
final class LogPosition {
    /// A retry with an older position could soon be refused. Safety does not depend on this.
    private static let maxAge = 120.0

    private var latest = 0
    private var receivedAt = -Double.infinity

    nonisolated init() {}

    var current: Int { now() - receivedAt > Self.maxAge ? 0 : latest }

    func update(to position: Int) {
        latest = position
        receivedAt = now()
    }
}

/// Identifies all attempts of one call, so that the cluster executes at most one of them.
@Loop
final class CallKey {
    nonisolated static let header = "Idempotency-Key"

    let slot: Slot
    private let source: LogPosition
    /// Nil until the call is first sent.
    private var number: Int?
    private(set) var position = 0

    init(in slot: Slot, _ source: LogPosition) {
        self.slot = slot
        self.source = source
    }

    static func text(_ slot: Slot, _ number: Int, _ position: Int) -> String {
        "parley-call/\(slot.name)/\(number)/\(position)"
    }

    /// The value of `Idempotency-Key`.
    func text() -> String { Self.text(slot, number ?? advance(), position) }

    /// The value of `Parley-Attempt`, which supersedes all earlier ones.
    func nextAttempt() -> String {
        let number = advance()
        return "\(slot.name)/\(number)/\(position)"
    }

    /// Begins another call in the slot. The old number would only yield its stored refusal.
    @discardableResult
    func advance() -> Int {
        let next = slot.nextNumber()
        number = next
        position = source.current
        return next
    }

    /// False for a call that the cluster may have executed and forgotten.
    func canRestart(isInDoubt: Bool) -> Bool { position == 0 || !isInDoubt }

    func restart(at position: Int) { self.position = position }
}

extension Request {
    /// The keys that the library has given it, or the operations of its bulk.
    var keys: [CallKey] { key.map { [$0] } ?? operations.compactMap(\.key) }

    /// The request as its next attempt is sent.
    @Loop
    func withKeys(isInDoubt: Bool) -> Request {
        var request = self
        request.isInDoubt = isInDoubt
        request.operations = operations.map { $0.withKeys(isInDoubt: isInDoubt) }
        guard let key else { return request }
        if retry == .attempt {
            request.headers["Parley-Attempt"] = key.nextAttempt()
        } else {
            request.headers[CallKey.header] = key.text()
        }
        if key.position == 0 { request.requireClusterVersion() }
        return request
    }

    /// An older node refuses the `cluster_version` of a request without a position. It has then
    /// executed no attempt. Any other answer is returned unchanged.
    @Loop
    func explainingOlderNode(_ answer: Parley.Answer) -> Parley.Answer {
        guard key?.position == 0, answer.status == 400, !answer.isForeign,
            answer.json["newest_version"] == .null
        else { return answer }
        let detail = "The node \(answer.node) is too old for this library: update the nodes first."
        let problem: JSON = ["title": "Outdated node", "detail": .string(detail), "definite": true]
        return Parley.Answer(
            status: 501, headers: [:], node: answer.node, bytes: Data(problem.description.utf8))
    }
}
