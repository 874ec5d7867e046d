import Console
import Protocols

extension ChatLoad {
    /// Lets some receivers leave, then checks that every member and every node has the correct
    /// member list for each room. Mismatches are counted in the report.
    func checkMembers() {
        for (number, leaver) in receivers.prefix(options.leavers).enumerated() {
            leaver.leave(withoutWord: number % 2 == 1)
        }
        var expected = [Set<String>](repeating: [], count: rooms.count)
        for member in members where !member.isLeaving {
            expected[member.roomIndex].insert(member.name)
        }
        func isRight(_ member: LoadMember) -> Bool {
            if member.isLeaving { return member.client == nil }
            return member.isJoined && member.roster.names == expected[member.roomIndex]
        }
        _ = loop.run(within: 30) { members.allSatisfy(isRight) }
        var wrong: [String] = []
        for member in members {
            report.memberEvents += member.roster.events
            if member.roster.faults > 0 {
                wrong.append("\(member.name): \(member.roster.faults) events do not fit")
            }
            guard !isRight(member) else { continue }
            let (names, others) = (member.roster.names, expected[member.roomIndex])
            wrong.append(
                "\(member.name), joined \(member.isJoined): lacks \(others.subtracting(names).sorted()), "
                    + "has \(names.subtracting(others).sorted())")
        }
        for url in options.urls {
            let auditor = ChatCaller(loop, url)
            defer { auditor.close() }
            for (number, room) in rooms.enumerated() {
                let request = ChatRequest.joinRoom(
                    room: room, user: "auditor \(url)", since: nil, limit: 0)
                guard case .joined(let reply)? = auditor.ask(request),
                    // The auditor of the previous node may not have left yet.
                    Set(reply.members.filter { !$0.hasPrefix("auditor ") }) == expected[number]
                else {
                    wrong.append("\(url) is wrong about room \(number)")
                    continue
                }
            }
        }
        report.listsCompared = members.count + options.urls.count * rooms.count
        report.memberFaults = wrong.count
        for line in wrong.prefix(20) { Output.error(line) }
    }
}
