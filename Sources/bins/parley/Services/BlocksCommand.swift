import Glibc

/// `parley blocks`: finds damaged history and jobs, and gives up what no member has.
enum BlocksCommand {
    static let usage = """
        usage: parley blocks list
               parley blocks verify
               parley blocks give-up [--accept-loss]

        Nodes store old chat history and job backlogs in blocks, and repair a damaged block from
        another member. These commands act on all members, or on those that --node lists.

        list       show the damage that the nodes have found so far
        verify     read all blocks now, show the progress, and wait for the repairs
        give-up    show what is lost with the blocks that are damaged on all members. With
                   --accept-loss, give them up for good: their messages become gaps, and their jobs
                   dead letters. Refused while a member that may have a copy has not answered

        Each exits with 1 if damage remains.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        guard ["list", "verify", "give-up"].contains(action) else {
            throw UsageError("blocks expects list, verify or give-up")
        }
        var acceptsLoss = false
        let all = try NodeClient(&arguments) { argument, _ throws(UsageError) in
            guard action == "give-up", argument == "--accept-loss" else { return false }
            acceptsLoss = true
            return true
        }
        var nodes: [NodeClient] = []
        let addresses = try all.nodes.isEmpty ? members(all) : all.eachNode()
        for address in addresses {
            var node = all
            // A refused token is an error even with --json.
            (node.nodes, node.isJSON) = ([address], false)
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
        if action == "verify" { try verify(nodes) }
        for node in nodes where acceptsLoss { try giveUp(at: node, isJSON: all.isJSON) }
        let reports = try nodes.map(action == "list" ? report : settledReport)
        if all.isJSON {
            Output.line("[\(reports.map(\.json).joined(separator: ","))]")
        } else {
            reports.forEach(show)
        }
        if action == "give-up", !acceptsLoss, reports.contains(where: { $0.unrecoverable > 0 }) {
            Output.error(
                "parley: nothing was done; add --accept-loss to lose what is unrecoverable")
        }
        return nodes.count == addresses.count && reports.allSatisfy { $0.damaged == 0 } ? 0 : 1
    }

    private static func members(_ nodes: NodeClient) throws -> [HTTPClient] {
        let survey = try MemberSurvey(nodes)
        for name in survey.unasked {
            Output.error(
                "parley: warning: could not ask \(Output.sanitized(name)) about its blocks")
        }
        return survey.answers.map(\.server) + survey.failures.map(\.server)
    }

    private static func report(of node: NodeClient) throws -> BlockReport {
        try BlockReport(node.request("GET", "/blocks"))
    }

    private static func show(_ report: BlockReport) {
        var lines = [
            "\(report.node): \(report.stored) blocks, \(report.damaged) damaged, "
                + "\(report.unrecoverable) unrecoverable"
        ]
        for block in report.blocks {
            let holders = block.possibleHolders.joined(separator: ", ")
            let status = holders.isEmpty ? "unrecoverable" : "\(holders) may have a copy"
            lines.append("  \(block.contents): \(status)")
        }
        if case let rest = Int(report.damaged) - report.blocks.count, rest > 0 {
            lines.append("  and \(rest) more")
        }
        for line in lines { Output.line(Output.sanitized(line)) }
    }

    private static func verify(_ nodes: [NodeClient]) throws {
        for node in nodes { try post("/blocks/verify", to: node) }
        var printAt = NodeClient.now
        while case let busy = try nodes.map(report).filter({ $0.verified != nil }), !busy.isEmpty {
            if printAt <= NodeClient.now {
                let parts = busy.map { "\($0.node) \($0.verified ?? 0) of \($0.stored)" }
                Output.error("verified: \(parts.joined(separator: ", "))")
                printAt = NodeClient.now + .seconds(2)
            }
            usleep(200_000)
        }
    }

    /// Waits until only unrecoverable blocks are left, or the repairs make no more progress.
    private static func settledReport(of node: NodeClient) throws -> BlockReport {
        try wait(at: node) { Int($0.damaged - $0.unrecoverable) }
    }

    /// Polls until `remaining` is zero, or has not changed for the timeout.
    private static func wait(at node: NodeClient, remaining: (BlockReport) -> Int) throws
        -> BlockReport
    {
        var (last, deadline) = (0, NodeClient.now)
        while true {
            let current = try report(of: node)
            let count = remaining(current)
            if count != last { (last, deadline) = (count, NodeClient.now + node.timeout) }
            guard count > 0, NodeClient.now < deadline else { return current }
            usleep(200_000)
        }
    }

    /// A report has only the first blocks, so this repeats until none is left.
    private static func giveUp(at node: NodeClient, isJSON: Bool) throws {
        var current = try settledReport(of: node)
        while !current.blocks.isEmpty {
            let lost = current.blocks.filter(\.possibleHolders.isEmpty)
            // If none is unrecoverable, the node's refusal says why.
            for block in lost.isEmpty ? [current.blocks[0]] : lost {
                try post("/blocks/give-up?block=\(block.name)", to: node)
                let line = Output.sanitized("giving up \(block.contents)")
                if isJSON { Output.error(line) } else { Output.line(line) }
            }
            let names = Set(lost.map(\.name))
            current = try wait(at: node) { $0.blocks.count { names.contains($0.name) } }
            if current.blocks.contains(where: { names.contains($0.name) }) { return }
        }
    }

    private struct Refused: Error, CustomStringConvertible {
        let description: String
    }

    private static func post(_ path: String, to node: NodeClient) throws {
        let response = try node.request("POST", path)
        guard response.status == .accepted else { throw Refused(description: response.detail) }
    }
}
