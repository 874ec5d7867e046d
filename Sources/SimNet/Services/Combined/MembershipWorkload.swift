/// An operator that replaces members whose disks were wiped, and sometimes removes a healthy member
/// or transfers the leadership. It also changes its mind, and makes mistakes.
struct MembershipWorkload: ServiceWorkload {
    private var rows: [MemberRow] = []
    private(set) var isSatisfied = false

    private let repeatsWithChanges: Bool
    private let removesMembers: Bool

    init(_ options: WorkloadOptions, _ id: ClientID) {
        repeatsWithChanges = options.repeatsWithChanges
        removesMembers = options.removesMembers
    }

    mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng) -> ServiceMessage {
        let current = rows.filter { $0.desiredState != .leaves }
        // A node's newest incarnation replaces its oldest one that is still a member.
        let newcomer = current.first { row in
            row.desiredState == .none && row.id.formerDirectory != nil
                && !current.contains { $0.id.number == row.id.number && $0.id > row.id }
        }
        if let newcomer, !isQuiescing {
            let old = current.first {
                $0.id.number == newcomer.id.number && $0.id < newcomer.id
            }
            // It lists the members next, or it would add the same one forever.
            rows = []
            return .member(newcomer.id, .add(replacing: old?.id))
        }
        // The members outside the healthy majority have just failed, and the leader has not noticed
        // yet.
        if isQuiescing, current.count > 2, prng.chance(1, in: 3) {
            rows = []
            return .member(prng.pick(current).id, .remove)
        }
        guard !isQuiescing, !current.isEmpty else { return Self.list }
        let row = current[prng.int(in: 0..<current.count)]
        switch prng.int(in: 0..<40) {
        case 0..<4: return .member(row.id, .lead)
        case 4 where current.count > 2: return .member(row.id, .remove)
        case 14..<30 where removesMembers && current.count > 2:
            // It lists the members next, or it would remove all of them.
            rows = []
            return .member(row.id, prng.chance(1, in: 8) ? .removeAcceptingLoss : .remove)
        // A node that was just added may still be a learner.
        case 9..<13 where row.id.formerDirectory != nil && current.count > 2:
            return .member(row.id, .remove)
        case 5:
            // This cancels a removal that is still pending.
            let leavers = rows.filter { $0.desiredState == .leaves }
            return leavers.isEmpty
                ? Self.list : .member(prng.pick(leavers).id, .add(replacing: nil))
        case 6: return .member(row.id, .add(replacing: row.id))
        case 7: return .member(NodeID(99), prng.pick([.lead, .remove, .add(replacing: nil)]))
        case 8: return .member(row.id, .announce(row.incarnation, address: "elsewhere"))
        case 13 where repeatsWithChanges: return .member(NodeID(99), .add(replacing: row.id))
        default: return Self.list
        }
    }

    func request(for order: ClientOrder, _ operation: Int) -> ServiceMessage? {
        guard case .remove(let host, let acceptsLoss) = order else { return nil }
        return .member(NodeID(UInt32(host + 1)), acceptsLoss ? .removeAcceptingLoss : .remove)
    }

    private static let list = ServiceMessage(Members.self, "node1", query: Nothing())

    mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch answer.answer(of: Members.self) {
        case .rows(let rows)? where request.isQuery:
            self.rows = rows
            isSatisfied = isQuiescing
        case .accepted?, .unknown?: if request.isQuery { return false }
        case .refused?:
            return request.command(to: Members.self) == .add(replacing: NodeID(name: request.key))
        case .rows?, nil: return false
        }
        return true
    }
}
