/// The plan's rules that drop, delay or duplicate messages between members, while they are in effect.
struct MessageRules: Sendable {
    private var rules: [ActiveRule] = []
    /// The hosts whose vote requests arrive; nil for all.
    private var candidates: [Int]?
    private var candidatesUntil: Int64 = 0
    /// The number of messages that matched each rule, including skipped ones, by the rule's index
    /// in the plan.
    private(set) var matches: [Int] = []

    var isEmpty: Bool { rules.isEmpty && candidates == nil }

    /// `number` is the index in the plan of the fault that has the rule.
    mutating func add(_ rule: MessageRule, _ number: Int, at now: Int64) {
        rules.append(ActiveRule(rule, number, at: now))
    }

    mutating func limitCandidates(to hosts: [Int]?, until time: Int64) {
        candidates = hosts
        candidatesUntil = time
    }

    mutating func removeAll() {
        rules.removeAll()
        candidates = nil
    }

    /// What the rules do with a message; nil if none applies.
    mutating func effect(on message: PeerMessage, _ from: Int, _ to: Int, at now: Int64)
        -> MessageRule.Effect?
    {
        if let candidates, now < candidatesUntil, !candidates.contains(from),
            MessageKind.preVoteRequest.matches(message)
                || MessageKind.voteRequest.matches(message)
        {
            return .drop
        }
        for position in rules.indices where rules[position].applies(message, from, to, now) {
            let number = rules[position].number
            while matches.count <= number { matches.append(0) }
            matches[number] += 1
            guard rules[position].remainingSkips == 0 else {
                rules[position].remainingSkips -= 1
                continue
            }
            rules[position].remaining -= 1
            return rules[position].rule.effect
        }
        return nil
    }
}

/// A message rule that is in effect.
private struct ActiveRule: Sendable {
    let rule: MessageRule
    /// The index in the plan of the fault that created it.
    let number: Int
    let until: Int64
    /// The number of matching messages to skip before it applies.
    var remainingSkips: Int
    /// How many more messages it applies to.
    var remaining: Int

    init(_ rule: MessageRule, _ number: Int, at now: Int64) {
        self.rule = rule
        self.number = number
        until = rule.lasting.map { now + $0.nanoseconds } ?? .max
        remainingSkips = rule.skip
        remaining = rule.count ?? .max
    }

    func applies(_ message: PeerMessage, _ from: Int, _ to: Int, _ now: Int64) -> Bool {
        remaining > 0 && now < until && (rule.from ?? from) == from && (rule.to ?? to) == to
            && rule.kind.matches(message)
    }
}
