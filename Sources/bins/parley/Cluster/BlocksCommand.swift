import Glibc
import LiveLoop
import ProgramKit
import Protocols

/// `parley blocks`: finds damaged history, jobs and images, and gives up what no member has.
enum BlocksCommand {
    static let usage = """
        usage: parley blocks list
               parley blocks verify
               parley blocks give-up [--accept-loss] [--accept-image-loss]
               parley blocks adopt NODE...

        Nodes store old chat history and job backlogs in blocks, and images in files. They repair
        damage from another member. These commands act on all members, or on those that --node lists.

        list       show the damage that the nodes have found so far
        verify     read all stored data from the disks now, show the progress, and wait for the repairs
        give-up    show what is damaged on all members. With --accept-loss, give up such blocks for
                   good: their messages become gaps, and their jobs dead letters. With
                   --accept-image-loss, delete such images. Refused while a member that may have a
                   copy has not answered
        adopt      tell nodes that refuse their image directories that the disks are new. They then
                   fetch the images from the other members

        Each exits with 1 if damage remains. verify also exits with 1 if a node lacks a copy, and with 3
        if a member has not verified everything.

        \(NodeClient.usage)
        """

    /// What an operator can give up, by the option that does.
    private enum Kind: String, CaseIterable {
        case blocks = "--accept-loss"
        case images = "--accept-image-loss"

        var noun: String { self == .blocks ? "blocks" : "images" }
        var path: String {
            self == .blocks ? "/blocks/give-up?block=" : "/blocks/give-up-image?image="
        }

        func items(in report: BlockReport) -> [BlockReport.Item] {
            self == .blocks ? report.blocks : report.images.listed
        }
    }

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        guard ["list", "verify", "give-up", "adopt"].contains(action) else {
            throw UsageError("blocks expects list, verify, give-up or adopt")
        }
        var accepted: [Kind] = []
        var adopters: [String] = []
        let all = try NodeClient(&arguments) { argument, _ throws(UsageError) in
            if action == "adopt", NodeID(name: argument) != nil {
                adopters.append(argument)
                return true
            }
            guard action == "give-up", let kind = Kind(rawValue: argument) else { return false }
            accepted.append(kind)
            return true
        }
        guard action != "adopt" || !adopters.isEmpty else {
            throw UsageError("blocks adopt expects the name of a node, such as node2")
        }
        var nodes: [NodeClient] = []
        let survey = try all.nodes.isEmpty ? MemberSurvey(all) : nil
        let addresses = try survey.map(members) ?? all.eachNode()
        for address in addresses {
            var node = all
            // A refused token is an error even with --json.
            node.nodes = [address]
            node.isJSON = false
            do {
                _ = try report(of: node)
                nodes.append(node)
            } catch HTTPClient.Failure.unavailable(let reason) {
                Output.error("parley: \(reason)")
            } catch let refusal as AccessRefusal where refusal.clock?.isSkewed == true {
                Output.error("parley: \(address.address): \(refusal)")
            }
        }
        guard !nodes.isEmpty else { return 3 }
        if action == "adopt" { return try adoptDirectories(of: adopters, among: nodes) }
        let hasAskedAll = survey?.unasked.isEmpty ?? true
        let isVerified = try action != "verify" || (verify(nodes) && hasAskedAll)
        for kind in accepted {
            for node in nodes { try giveUp(kind, at: node, isJSON: all.isJSON) }
        }
        let reports = try nodes.map(action == "list" ? report : settledReport)
        if all.isJSON {
            Output.line("[\(reports.map(\.json).joined(separator: ","))]")
        } else {
            reports.forEach(show)
        }
        for kind in Kind.allCases where action == "give-up" && !accepted.contains(kind) {
            guard reports.flatMap(kind.items).contains(where: \.possibleHolders.isEmpty) else {
                continue
            }
            let outcome = accepted.isEmpty ? "nothing was done" : "no \(kind.noun) were given up"
            Output.error(
                "parley: \(outcome); add \(kind.rawValue) to lose the unrecoverable \(kind.noun)")
        }
        let isIntact = nodes.count == addresses.count && !reports.contains(where: \.hasDamage)
        let lacksCopies = action == "verify" && reports.contains(where: \.lacksCopies)
        return !isIntact || lacksCopies ? 1 : isVerified ? 0 : 3
    }

    private static func members(_ survey: MemberSurvey) -> [HTTPClient] {
        for name in survey.unasked {
            Output.error(
                "parley: warning: could not ask \(Output.sanitized(name)) about its blocks")
        }
        guard survey.haveAllAnswered else {
            return survey.answers.map(\.server) + survey.failures.map(\.server)
        }
        // Such as that of a server that was removed.
        for (server, _) in survey.failures {
            Output.error("parley: warning: \(server.address) does not answer, but all members do")
        }
        return survey.answers.map(\.server)
    }

    static func report(of node: NodeClient) throws -> BlockReport {
        try BlockReport(node.request("GET", "/blocks"))
    }

    private static func show(_ report: BlockReport) {
        let images = report.images
        var lines = [
            "\(report.node): \(report.stored) blocks, \(report.damaged) damaged, "
                + "\(report.unrecoverable) unrecoverable"
        ]
        lines += describe(report.blocks, of: report.damaged)
        if report.isIncomplete { lines.append("  \(report.node) lacks blocks of its snapshot") }
        lines += report.damagedFiles.map { "  the file \($0) of \(report.node) is damaged" }
        if let advice = images.directory.advice {
            lines.append("\(report.node): its image directory \(advice.problem); see parley doctor")
        } else if images.stored > 0 {
            let sharers = images.sharers.joined(separator: ", ")
            lines.append(
                "\(report.node): \(images.stored) images, \(images.damaged) damaged, "
                    + "\(images.unrecoverable) unrecoverable"
                    + (sharers.isEmpty ? "" : "; one copy, shared with \(sharers)"))
            lines += describe(images.listed, of: images.unavailable)
            if images.missing > 0 {
                lines.append("  \(report.node) lacks \(images.missing) images")
            }
        }
        for line in lines { Output.line(Output.sanitized(line)) }
    }

    private static func describe(_ items: [BlockReport.Item], of count: Int64) -> [String] {
        let lines = items.map { item in
            let holders = item.possibleHolders.joined(separator: ", ")
            let status = holders.isEmpty ? "unrecoverable" : "\(holders) may have a copy"
            return "  \(item.contents): \(status)"
        }
        return lines + (count > items.count ? ["  and \(Int(count) - items.count) more"] : [])
    }

    /// Returns false if a node has not verified everything.
    private static func verify(_ nodes: [NodeClient]) throws -> Bool {
        let starts = try nodes.map(report)
        for node in nodes { try post("/blocks/verify", to: node) }
        var printAt = NodeClient.now
        var isComplete = true
        let startBy = NodeClient.now + nodes[0].timeout
        var busy = nodes
        while !busy.isEmpty {
            var parts: [String] = []
            busy = try busy.filter { node in
                let current = try report(of: node)
                if starts.contains(where: { $0.node == current.node && $0.boot != current.boot }) {
                    Output.error("parley: \(current.node) has restarted; verify it again")
                    isComplete = false
                    return false
                }
                if !current.votes, current.verified == nil {
                    Output.error("parley: \(current.node) does not vote, so it verifies no images")
                    isComplete = false
                    return false
                }
                if current.verified == nil, current.images.verified == 0, startBy <= NodeClient.now,
                    try node.request("GET", "/ready").status != .ok
                {
                    Output.error(
                        "parley: \(current.node) cannot verify its images until it is ready")
                    isComplete = false
                    return false
                }
                if current.isVerifying { parts.append(progress(of: current)) }
                return current.isVerifying
            }
            if !parts.isEmpty, printAt <= NodeClient.now {
                Output.error("verified: \(parts.joined(separator: ", "))")
                printAt = NodeClient.now + .seconds(2)
            }
            if !busy.isEmpty { usleep(200_000) }
        }
        return isComplete
    }

    private static func progress(of report: BlockReport) -> String {
        let blocks = report.verified.map { "\($0) of \(report.stored) blocks" }
        let images = report.images.verified.map { "\($0) of \(report.images.stored) images" }
        return "\(report.node) " + [blocks, images].compactMap { $0 }.joined(separator: " and ")
    }

    /// Waits until only what nobody can supply is left, or the repairs make no more progress.
    private static func settledReport(of node: NodeClient) throws -> BlockReport {
        try wait(at: node, remaining: \.pendingCount)
    }

    /// Polls until `remaining` is zero, or has not changed for the timeout.
    static func wait(at node: NodeClient, remaining: (BlockReport) -> Int) throws
        -> BlockReport
    {
        var last = 0
        var deadline = NodeClient.now
        // Giving up a page of items takes one round of the log, and there may be hundreds of pages.
        var pauseMicroseconds: UInt32 = 1_000
        while true {
            let current = try report(of: node)
            let count = remaining(current)
            if count != last {
                last = count
                deadline = NodeClient.now + node.timeout
            }
            guard count > 0, NodeClient.now < deadline else { return current }
            usleep(pauseMicroseconds)
            pauseMicroseconds = min(2 * pauseMicroseconds, 200_000)
        }
    }

    /// A report has only the first items, so this repeats until none is left.
    private static func giveUp(_ kind: Kind, at node: NodeClient, isJSON: Bool) throws {
        var items = kind.items(in: try settledReport(of: node))
        while !items.isEmpty {
            let lost = items.filter(\.possibleHolders.isEmpty)
            // If none is unrecoverable, the node's refusal says why.
            let chosen = lost.isEmpty ? [items[0]] : lost
            try post(kind.path + chosen.map(\.name).joined(separator: ","), to: node)
            for item in chosen {
                let line = Output.sanitized("giving up \(item.contents)")
                if isJSON { Output.error(line) } else { Output.line(line) }
            }
            let names = Set(lost.map(\.name))
            let current = try wait(at: node) {
                kind.items(in: $0).count { names.contains($0.name) }
            }
            items = kind.items(in: current)
            if items.contains(where: { names.contains($0.name) }) { return }
        }
    }

    private struct Refused: Error, CustomStringConvertible {
        let description: String
    }

    static func post(_ path: String, to node: NodeClient) throws {
        let response = try node.request("POST", path)
        guard response.status == .accepted else { throw Refused(description: response.detail) }
    }
}
