/// The predefined searches of Raft's state space, with their bounds and starting states.
extension ExploreConfiguration {
    /// All named searches. Each of them terminates.
    public static let named: [ExploreConfiguration] = [
        election3, election4, replication3, snapshot3, members4,
    ]

    /// Elections among three members, with a crash at any point.
    private static let election3 = ExploreConfiguration(
        name: "raft-election-3", members: 3,
        bounds: ExploreBounds(term: 3, timeouts: 2, crashes: 1, losesHeartbeats: true, inFlight: 5))

    /// Elections among four members, with one duplicated message. A vote that is counted twice only
    /// matters if a candidate needs two votes besides its own.
    private static let election4 = ExploreConfiguration(
        name: "raft-election-4", members: 4,
        bounds: ExploreBounds(
            term: 2, timeouts: 2, duplicates: 1, losesHeartbeats: true, inFlight: 5))

    /// Replication among three members: two elections after bootstrap, a command under a new
    /// leader, and figure 8 of the Raft paper from state (b).
    private static let replication3 = ExploreConfiguration(
        name: "raft-replication-3", members: 3,
        bounds: ExploreBounds(
            term: 5, timeouts: 2, proposals: 1, duplicates: 1, crashes: 1, losesHeartbeats: true,
            inFlight: 6),
        starts: [
            ExploreStart(spending: [.proposals, .duplicates, .crashes]),
            ExploreStart(freshLeader, spending: [.timeouts, .crashes]),
            ExploreStart(freshLeader, spending: [.timeouts, .duplicates]),
            ExploreStart(figure8, spending: [.proposals, .duplicates, .crashes]),
        ])

    /// Member 1 leads term 2 with the vote of member 2, and no other member knows it yet.
    private static let freshLeader: [Steps.Line] = [.elect(1, by: [2]), .settle(1, 1), .lose]

    /// Member 1 led term 2 and has an entry of that term. Member 3 leads term 3 and has another
    /// entry at the same index. Member 2 has neither, and all messages of both leaders are lost.
    private static let figure8: [Steps.Line] = [
        .elect(1, by: [2]), .settle(1, 1), .lose,
        .elect(3, by: [2]), .settle(3, 3), .lose,
        .act(.timeout, 1), .act(.timeout, 1), .settle(1, 2), .lose,
    ]

    /// Snapshots among three members: member 3 missed an entry that the leader has only in a
    /// snapshot.
    private static let snapshot3 = ExploreConfiguration(
        name: "raft-snapshot-3", members: 3,
        bounds: ExploreBounds(
            term: 4, timeouts: 1, proposals: 1, crashes: 1, heartbeats: 2, losesHeartbeats: true,
            snapshots: 1, inFlight: 5),
        starts: [
            ExploreStart(compacted, spending: [.proposals, .snapshots, .heartbeats]),
            ExploreStart(compacted, spending: [.timeouts]),
        ],
        snapshotParts: 2)

    /// Members 1 and 2 committed a command, and member 1 has compacted it into a snapshot.
    private static let compacted: [Steps.Line] = [
        .elect(1, by: [2]), .settle(1, 2), .lose, .act(.propose, 1), .settle(1, 2), .lose,
        .act(.takeSnapshot, 1), .act(.saveSnapshot, 1),
    ]

    // MARK: Members

    /// Four members, added and removed one at a time. Only with an even number can the changes of
    /// two leaders have disjoint majorities: the single-server membership bug found in 2015.
    private static let members4 = ExploreConfiguration(
        name: "raft-members-4", world: .members, members: 4,
        bounds: ExploreBounds(
            term: 4, timeouts: 2, proposals: 3, losesHeartbeats: true, inFlight: 4),
        starts: [
            ExploreStart(establishedLeader, spending: [.timeouts]),
            // Node 2 has removed node 1, which now leads and does not know of its removal.
            ExploreStart(
                establishedLeader + [
                    .act(.propose, 2), .settle(2, 2), .lose, .elect(1, by: [3, 4]),
                ],
                spending: [.proposals, .proposals]),
        ],
        syncsImmediately: true, isSymmetric: false, livenessSample: 0)

    /// Member 2 leads, and all members know it.
    private static let establishedLeader: [Steps.Line] = [
        .elect(2, by: [3, 4]), .settle(2, 3), .settle(2, 4), .settle(2, 1),
    ]
}
