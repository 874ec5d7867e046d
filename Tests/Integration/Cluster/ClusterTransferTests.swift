import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("leadership transfer")
    struct ClusterTransfer {
        @Test("a follower accepts a transfer request, and no message is lost")
        func transfer() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let old = try cluster.leader()
            let next = cluster.others(than: old)[0]
            try old.sendMessage("before", in: room)
            func transfer(to name: String) throws -> HTTPAnswer {
                try sendRequest("POST", next, "/members/\(name)/lead")
            }
            #expect(try transfer(to: "node9").status == 404)
            #expect(try transfer(to: "nobody").status == 400)
            #expect(try cluster.leader() === old)

            // After the first start it takes a moment until the members are registered.
            try eventually("the transfer is accepted") { try transfer(to: next.name).status == 202 }
            try eventually("\(next.name) leads\n\(cluster.logTails)") { next.isLeader }
            try old.sendMessage("after", in: room)
            #expect(try next.history(of: room, through: 2).map(\.content) == ["before", "after"])
        }
    }
}
