/// One member's view of a room's member list: the reply to its join, updated by each join and leave
/// event. An event that contradicts this view counts as a fault.
struct Roster {
    private let owner: String
    private(set) var names: Set<String> = []
    /// Joins of present members, leaves of absent members, and wrong member counts.
    private(set) var faults = 0
    /// The number of join and leave events.
    private(set) var events = 0

    init(of owner: String) { self.owner = owner }

    /// Replaces the list with the one from the reply to a join.
    mutating func joined(_ members: [String], count: Int) {
        names = Set(members)
        if names.count != members.count || names.count != count || !names.contains(owner) {
            faults += 1
        }
    }

    /// `count` is the member count that the event reports.
    mutating func memberJoined(_ name: String, count: Int) {
        events += 1
        if !names.insert(name).inserted || names.count != count { faults += 1 }
    }

    mutating func memberLeft(_ name: String, count: Int) {
        events += 1
        if names.remove(name) == nil || names.count != count { faults += 1 }
    }
}
