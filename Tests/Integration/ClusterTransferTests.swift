import Testing

extension Live {
    @Suite("leadership transfer")
    struct ClusterTransfer {
        @Test("a follower accepts a transfer request, and no message is lost")
        func transfer() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let old = try cluster.leader()
            let next = cluster.others(than: old)[0]
            try old.say("before", in: room)
            func transfer(to name: String) throws -> HTTPAnswer {
                try ask("POST", next, "/members/\(name)/lead")
            }
            #expect(try transfer(to: "node9").status == 404)
            #expect(try transfer(to: "nobody").status == 400)
            #expect(try cluster.leader() === old)

            // After the first start it takes a moment until the members are registered.
            try eventually("the wish is taken") { try transfer(to: next.name).status == 202 }
            try eventually("\(next.name) leads\n\(cluster.tails)") { next.isLeader }
            try old.say("after", in: room)
            #expect(try next.history(of: room, through: 2).map(\.content) == ["before", "after"])
        }
    }
}
