/// The items of `Repairs` that a round has not found, grouped by the members that lack them.
///
/// A node may have lost all its items, and reports on them every second. The members' answers are
/// alike for most items, so there are few groups, and no query visits more items than it returns.
package struct RepairFailures<Name: Comparable & Sendable>: Equatable, Sendable {
    /// What the items of a group have in common.
    struct Status: Equatable, Sendable {
        /// The members whose last answer was that they cannot read the item either, in order.
        var lackedBy: [NodeID] = []
        /// False for an item that the node is only catching up on.
        var isDamage = true

        func isLacked(byAll members: [NodeID]) -> Bool { members.allSatisfy(lackedBy.contains) }
    }

    private struct Group: Equatable, Sendable {
        let status: Status
        /// For each item, how many later ones wait behind it.
        var laterCounts = OrderedMap<Name, Int>()
        var laterTotal = 0
    }

    private var groups: [Group] = []

    mutating func add(_ name: Name, _ status: Status, laterCount: Int) {
        let index = groups.firstIndex { $0.status == status } ?? groups.count
        if index == groups.count { groups.append(Group(status: status)) }
        groups[index].laterCounts[name] = laterCount
        groups[index].laterTotal += laterCount
    }

    mutating func remove(_ name: Name, _ status: Status) {
        guard let index = groups.firstIndex(where: { $0.status == status }),
            let laterCount = groups[index].laterCounts.removeValue(forKey: name)
        else { preconditionFailure("a failed item is not in its group") }
        groups[index].laterTotal -= laterCount
        if groups[index].laterCounts.isEmpty { groups.remove(at: index) }
    }

    func laterCount(of name: Name, _ status: Status) -> Int? {
        groups.first { $0.status == status }?.laterCounts[name]
    }

    // MARK: Counts

    package var count: Int { count { _ in true } }
    package var damagedCount: Int { count(where: \.isDamage) }

    /// How many damaged items every member lacks.
    package func unrecoverableCount(among holders: CopyHolders) -> Int {
        count { $0.isDamage && $0.isLacked(byAll: holders.all) }
    }

    /// How many of the items, and of those that wait behind them, the member may be able to supply.
    ///
    /// If it lacks an item that an absent member may have, the later ones may still depend on it.
    package func count(awaitedFrom member: NodeID, among holders: CopyHolders) -> Int {
        groups.reduce(0) { sum, group in
            guard group.status.lackedBy.contains(member) else {
                return sum + group.laterCounts.count + group.laterTotal
            }
            return sum + (group.status.isLacked(byAll: holders.all) ? 0 : group.laterTotal)
        }
    }

    private func count(where matches: (Status) -> Bool) -> Int {
        groups.reduce(0) { $0 + (matches($1.status) ? $1.laterCounts.count : 0) }
    }

    // MARK: The first names

    package func damaged(limit: Int) -> [Name] { names(limit: limit, in: \.isDamage) { _ in true } }

    package func unrecoverable(
        among holders: CopyHolders, limit: Int, where isIncluded: (Name) -> Bool = { _ in true }
    ) -> [Name] {
        names(limit: limit, in: { $0.isDamage && $0.isLacked(byAll: holders.all) }, isIncluded)
    }

    /// The items that this absent member may have, and that all connected ones lack.
    package func dependents(
        of absent: NodeID, among holders: CopyHolders, limit: Int,
        where isIncluded: (Name) -> Bool = { _ in true }
    ) -> [Name] {
        guard holders.all.contains(absent), !holders.reachable.contains(absent) else { return [] }
        return names(limit: limit, in: { $0.isLacked(byAll: holders.reachable) }, isIncluded)
    }

    private func names(limit: Int, in matches: (Status) -> Bool, _ isIncluded: (Name) -> Bool)
        -> [Name]
    {
        var found: [Name] = []
        for group in groups where matches(group.status) {
            var rest = group.laterCounts.makeIterator()
            let start = found.count
            while found.count - start < limit, let name = rest.next()?.key {
                if isIncluded(name) { found.append(name) }
            }
        }
        return Array(found.sorted().prefix(limit))
    }

    func checkInvariants(_ check: inout Invariants) {
        for group in groups {
            check("no group of failures is empty", !group.laterCounts.isEmpty)
            check(
                "the later items add up",
                group.laterTotal == group.laterCounts.reduce(0) { $0 + $1.value })
        }
    }
}
