// Nodes lose the list of members from their settings. A new one other than node1 must not found a
// cluster, and the cluster must not grow while a member has no list.
extension MistakeTrial {
    mutating func dropMemberLists() throws(End) {
        guard let emptied = members.first(where: { $0 > 0 }) else { return }
        let others = members.filter { $0 != emptied }
        let oldID = world.simNodes[emptied].id
        world.emptyDirectory(emptied, downtime: nil)
        restart(emptied, withList: false)
        let hasFounded = run(for: .seconds(1)) { world, _ in
            world.environment.hosts[emptied].status == .up && world.nodes[emptied].cluster != nil
        }
        try require(!hasFounded, "\(oldID) founds a cluster without a list of members")

        restart(emptied, withList: true)
        try wait { world in
            world.simNodes[emptied].id != oldID
                && world.nodes[others[0]].base.desiredMembers?[world.simNodes[emptied].id] != nil
        }
        let newID = world.simNodes[emptied].id
        let lone = others[0]
        let asked = others[prng.int(in: 0..<2)]
        let loneID = world.simNodes[lone].id
        restart(lone, withList: false)
        // Until the others notice a power failure, they go by the settings of the old process.
        _ = run(for: .seconds(2)) { _, _ in false }
        try wait { world in
            world.isServing(lone) && world.isServing(asked)
                && (asked == lone || world.nodes[asked].connectedMembers.contains(loneID))
        }
        request(.member(newID, .add(replacing: prng.chance(1, in: 2) ? oldID : nil)), at: asked)
        let hasGrown = run(for: .seconds(2)) { world, _ in
            world.nodes[asked].state.incarnation(of: newID) != nil
        }
        try require(!hasGrown, "\(newID) is added although \(loneID) lists only itself")
    }

    private mutating func restart(_ host: Int, withList: Bool) {
        world.simNodes[host].hasMemberList = withList
        world.note { "\($0.simNodes[host].id) \(withList ? "gets" : "loses") its list of members" }
        restart(host)
    }

    private mutating func request(_ message: ServiceMessage, at host: Int) {
        let connection = ConnectionID(slot: 0, generation: 1 << 20)
        let token = Access(
            issuer: "web", user: "operator", expires: WallTime(milliseconds: .max),
            write: ["*"].compactMap { Scope($0) })
        world.step(host, .connected(connection))
        world.step(host, .access(connection, token, lasts: false))
        world.step(host, .request(connection, .service(message, request: nil)))
    }
}
