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
        202, "it will be done; GET /blocks shows how far it is",
        .object(["status": .status("accepted")]))

    private static let report: Schema.Properties = [
        "node": .string("The name of this node."),
        "stored": .integer("The number of blocks in its packs."),
        "verified": .integer("How many of them a verification in progress has read.").nullable,
        "damaged": .integer("How many it knows to be damaged."),
        "unrecoverable": .integer("How many of those are damaged on all members."),
        "stalled_entry": .integer("The log entry that waits for a damaged block.").nullable,
        "blocks": .array(
            .object([
                "name": .string("The name of the block on this node."),
                "contents": .string("What it holds, in words."),
                "room_id": .string("The room whose messages it holds.").optional,
                "first": .integer("The sequence number of the first message.").optional,
                "last": .integer("That of the last message.").optional,
                "queue": .string("The queue whose bodies or results it holds.").optional,
                "jobs": .strings("The IDs of those jobs.").optional,
                "possible_holders": .strings(
                    "The members that may have a copy; empty if the block is unrecoverable."),
            ]), "Up to \(maxCount) damaged blocks, the unrecoverable ones first."),
    ]
}

extension LiveNode {
    func blockReport(for access: Access?) -> HTTPResponse {
        let (core, stored) = (node.core, storage.blockCount)
        return .json { writer in
            writer.field("node", "\(settings.node)")
            writer.field("stored", stored)
            writer.field("verified", core.storage.verifiedBlockCount.map { min($0, stored) })
            writer.field("damaged", core.storage.damagedBlockCount)
            writer.field("unrecoverable", core.unrecoverableBlockCount)
            writer.field("stalled_entry", core.stalledEntry?.rawValue)
            writer.field("blocks", objects: core.damagedBlocks(limit: BlockRoutes.maxCount)) {
                $0.field("name", "\($1.name)")
                $0.fields(of: contents(of: $1.loss, for: access))
                $0.field("possible_holders", $1.possibleHolders.map(\.description))
            }
        }
    }

    /// Hides the name of a private room that is not in the caller's lists.
    private func contents(of loss: BlockLoss, for access: Access?) -> LostContents {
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

    private static var accepted: HTTPResponse {
        var response = HTTPResponse.json { $0.field("status", "accepted") }
        response.status = .accepted
        return response
    }
}

extension JSONWriter {
    fileprivate mutating func fields(of contents: LostContents) {
        field("contents", contents.description)
        switch contents {
        case .messages(let room, _, let first, let last):
            field("room_id", "\(room)")
            field("first", first)
            field("last", last)
        case .jobs(let users?):
            field("queue", users.key)
            field("jobs", users.all.map(\.description))
        case .jobs(nil): break
        }
    }
}
