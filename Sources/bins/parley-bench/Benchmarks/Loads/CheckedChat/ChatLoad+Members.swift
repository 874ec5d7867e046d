import ProgramKit
import Protocols

// Checks the rooms' member lists. Makes some receivers leave, joins each room through each node,
// and changes `memberEvents`, `listsCompared` and `memberFaults` of `report`.

extension ChatLoad {
    /// Lets some receivers leave, then checks that every member and every node has the correct
    /// member list for each room. Mismatches are counted in the report.
    func checkMembers() {
        for (number, leaver) in receivers.prefix(options.leavers).enumerated() {
            leaver.leave(abruptly: number % 2 == 1)
        }
        var expected = [Set<String>](repeating: [], count: rooms.count)
        for member in members where !member.isLeaving {
            expected[member.roomIndex].insert(member.name)
        }
        func isConsistent(_ member: LoadMember) -> Bool {
            if member.isLeaving { return member.client == nil }
            return member.isJoined && member.roster.names == expected[member.roomIndex]
        }
        _ = loop.run(within: 30) { members.allSatisfy(isConsistent) }
        var problems: [String] = []
        for member in members {
            report.memberEvents += member.roster.events
            if member.roster.faults > 0 {
                problems.append(
                    "\(member.name): \(member.roster.faults) inconsistent membership events")
            }
            guard !isConsistent(member) else { continue }
            let names = member.roster.names
            let expectedNames = expected[member.roomIndex]
            problems.append(
                "\(member.name), joined \(member.isJoined): lacks \(expectedNames.subtracting(names).sorted()), "
                    + "has \(names.subtracting(expectedNames).sorted())")
        }
        for url in options.urls {
            let auditor = BlockingChatClient(loop, url)
            defer { auditor.close() }
            for (number, room) in rooms.enumerated() {
                let request = ChatRequest.joinRoom(
                    room: room, user: "auditor \(url)", since: nil, limit: 0)
                guard case .joined(let reply)? = auditor.call(request),
                    // The auditor of the previous node may not have left yet.
                    Set(reply.members.filter { !$0.hasPrefix("auditor ") }) == expected[number]
                else {
                    problems.append("\(url) has a wrong member list for room \(number)")
                    continue
                }
            }
        }
        report.listsCompared = members.count + options.urls.count * rooms.count
        report.memberFaults = problems.count
        for line in problems.prefix(20) { Output.error(line) }
    }
}
