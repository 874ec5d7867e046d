/// Declares the routes with which an operator finds and gives up the damaged blocks of one node.
enum BlockRoutes {
    /// The maximum number of blocks in a report.
    static let maxCount = 100

    static let list = HTTPRoute(
        "block.list", .get, "/blocks", "The damaged blocks of history and jobs on this node",
        body: .ignored, responses: [.ok("what the node has found so far", report)])
    static let verify = HTTPRoute(
        "block.verify", .post, "/blocks/verify", "Verify all blocks of this node now",
        body: .ignored, responses: [accepted])
    static let giveUp = HTTPRoute(
        "block.give_up", .post, "/blocks/give-up",
        "Give up an unrecoverable block on all members, and lose its contents", query: [name],
        body: .optional([]),
        responses: [
            accepted,
            HTTPResponseSpec(409, "a member may still have a copy, or it cannot be done now"),
        ])
    static let name = Field(
        required: "block", .string.example("9f3c52d1e07a44b8-65210"),
        "Its name in this node's `GET /blocks`. A block that is not listed there stays as it is.")

    private static let accepted = HTTPResponseSpec(
        202, "it will be done; GET /blocks shows how far it is", pending.schema)
    fileprivate static let pending = Shape.status("accepted")

    fileprivate static let report = Shape<(live: LiveNode, core: NodeCore, access: Access?)> {
        $0.member("node", "The name of this node.") { $0.live.settings.node }
        $0.member("stored", "The number of blocks in its packs.") { $0.live.storage.blockCount }
        $0.member("verified", "How many of them a verification in progress has read.") {
            live, core, _ in
            core.storage.verifiedBlockCount.map { min($0, live.storage.blockCount) }
        }
        $0.member("damaged", "How many it knows to be damaged.") {
            $0.core.storage.damagedBlockCount
        }
        $0.member("unrecoverable", "How many of those are damaged on all members.") {
            $0.core.unrecoverableBlockCount
        }
        $0.member("stalled_entry", "The log entry that waits for a damaged block.") {
            $0.core.stalledEntry?.rawValue
        }
        $0.list(
            "blocks", of: block, "Up to \(maxCount) damaged blocks, the unrecoverable ones first."
        ) { live, core, access in
            core.damagedBlocks(limit: maxCount).map {
                ($0, live.contents(of: $0.loss, for: access))
            }
        }
    }
    private static let block = Shape<(block: DamagedBlock, lost: LostContents)> {
        $0.member("name", "The name of the block on this node.") { "\($0.block.name)" }
        $0.member("contents", "What it holds, in words.") { $0.lost.description }
        $0.include(optional: messages) {
            guard case .messages(let room, _, let first, let last) = $0.lost else { return nil }
            return (room, first, last)
        }
        $0.include(optional: jobs) { if case .jobs(let users) = $0.lost { users } else { nil } }
        $0.member(
            "possible_holders",
            "The members that may have a copy; empty if the block is unrecoverable."
        ) { $0.block.possibleHolders }
    }
    private static let messages = Shape<(room: UniqueID, first: UInt64, last: UInt64)> {
        $0.member("room_id", "The room whose messages it holds.") { $0.room }
        $0.member("first", "The sequence number of the first message.") { $0.first }
        $0.member("last", "That of the last message.") { $0.last }
    }
    private static let jobs = Shape<PayloadUsers> {
        $0.member("queue", "The queue whose bodies or results it holds.") { $0.key }
        $0.member("jobs", "The IDs of those jobs.") { $0.all.map(\.description) }
    }
}

extension LiveNode {
    func blockReport(for access: Access?) -> HTTPResponse {
        BlockRoutes.report.response((self, node.core, access))
    }

    /// Hides the name of a private room that is not in the caller's lists.
    fileprivate func contents(of loss: BlockLoss, for access: Access?) -> LostContents {
        let contents = node.state.contents(of: loss)
        let authorizer = RoomAuthorizer(access, mode: settings.access, isCaughtUp: true)
        guard case .messages(let id, _, let first, let last) = contents,
            let room = node.state.room(id), room.isPrivate,
            !authorizer.visibility(as: nil).includes(room, for: access?.user)
        else { return contents }
        return .messages(room: id, name: "[private]", first: first, last: last)
    }

    func verifyBlocks() -> HTTPResponse {
        step(.verifyBlocks)
        return Self.accepted
    }

    func giveUpBlock(named name: String) -> HTTPResponse {
        let listed = node.core.damagedBlocks(limit: BlockRoutes.maxCount)
        guard let block = listed.first(where: { "\($0.name)" == name }) else {
            return Self.accepted
        }
        if let reason = obstacle(toGivingUp: block) {
            return HTTPProblem(.conflict, "Not given up", reason).response
        }
        log.error(
            "an operator gives up a block",
            ["block": .text(name), "contents": "\(node.state.contents(of: block.loss))"])
        step(.giveUpBlocks([block.name]))
        return Self.accepted
    }

    private func obstacle(toGivingUp block: DamagedBlock) -> String? {
        guard block.possibleHolders.isEmpty else {
            let names = block.possibleHolders.map(\.description).joined(separator: ", ")
            return "\(names) may still have a copy. Start or upgrade every member, or remove those "
                + "that are permanently lost."
        }
        if let index = node.core.stalledEntry {
            return
                "Entry \(index.rawValue) needs a damaged block, so this node cannot apply a later one."
        }
        guard node.state.effectiveVersion.supports(.blockLoss) else {
            return "All members must have been upgraded for ten minutes."
        }
        return node.core.session == nil ? summary : nil
    }

    private static let accepted = BlockRoutes.pending.response((), status: .accepted)
}
