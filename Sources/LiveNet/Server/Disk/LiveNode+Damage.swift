import LiveLoop
import LiveRoutes
import Protocols

/// Declares the routes with which an operator finds and gives up the damaged data of one node.
enum BlockRoutes {
    /// The maximum number of blocks, and of images, in a report.
    static let maxCount = 100

    static let list = HTTPRoute(
        "block.list", .get, "/blocks",
        "The damaged blocks of history and jobs, and images, on this node",
        body: .ignored, responses: [.ok("what the node has found so far", report)])
    static let verify = HTTPRoute(
        "block.verify", .post, "/blocks/verify", "Verify all stored data of this node now",
        responses: [accepted])
    static let giveUp = HTTPRoute(
        "block.give_up", .post, "/blocks/give-up",
        "Give up unrecoverable blocks on all members, and lose their contents", query: [name],
        responses: [
            accepted,
            HTTPResponseSpec(409, "a member may still have a copy, or it cannot be done now"),
        ])
    static let name = Field(
        required: "block", .string.example("9f3c52d1e07a44b8-65210"),
        "Their names in this node's `GET /blocks`, separated by commas. A block that is not "
            + "listed there stays as it is.")

    static let giveUpImage = HTTPRoute(
        "block.give_up_image", .post, "/blocks/give-up-image",
        "Give up unrecoverable images, which deletes them on all members", query: [image],
        responses: [
            accepted,
            HTTPResponseSpec(409, "a member may still have a copy, or it cannot be done now"),
        ])
    static let image = Field(
        required: "image", .string.example("3f2a1b4c5d6e7f8a3f2a1b4c5d6e7f8a"),
        "Their IDs in this node's `GET /blocks`, separated by commas. An image that is not "
            + "listed there stays as it is.")

    static let adoptDirectory = HTTPRoute(
        "block.adopt_directory", .post, "/blocks/adopt-directory",
        "Let this node use the image directory that it refuses, for example on a new disk",
        responses: [accepted, HTTPResponseSpec(409, "the directory belongs to another cluster")])

    private static let accepted = HTTPResponseSpec(
        202, "it will be done; GET /blocks shows how far it is", pending.schema)
    fileprivate static let pending = Shape.status("accepted")

    fileprivate static let report = Shape<(live: LiveNode, base: NodeBase, access: Access?)> {
        $0.member("node", "The name of this node.") { $0.live.settings.node }
        $0.member("boot", "How often it has started. A restart ends a verification.") {
            $0.base.configuration.boot.rawValue
        }
        $0.member("votes", "False for a learner, which neither fetches nor verifies images.") {
            $0.base.raft.isVoter
        }
        $0.member("incomplete", "True while it lacks blocks of its snapshot.") {
            $0.base.storage.condition.isIncomplete
        }
        $0.member("damaged_files", "Its damaged log segments, snapshot, index or identity file.") {
            $0.base.storage.damagedFiles
        }
        $0.member("stored", "The number of blocks in its packs.") { $0.live.storage.blockCount }
        $0.member("verified", "How many of them a verification in progress has read.") {
            live, base, _ in
            let count = base.storage.scrub.verifiedCount
            return (count ?? base.storage.verifiedFileCount.map { _ in Int.max })
                .map { min($0, live.storage.blockCount) }
        }
        $0.member("damaged", "How many it knows to be damaged, until their repair is durable.") {
            $0.base.storage.damagedBlockCount + $0.base.storage.unsavedRepairCount
        }
        $0.member("unrecoverable", "How many of those are damaged on all members.") {
            $0.base.unrecoverableBlockCount
        }
        $0.member("stalled_entry", "The log entry that waits for a damaged block.") {
            $0.base.stalledEntry?.rawValue
        }
        $0.list(
            "blocks", of: block, "Up to \(maxCount) damaged blocks, the unrecoverable ones first."
        ) { live, base, access in
            base.damagedBlocks(limit: maxCount).map {
                ($0, live.node.contents(of: $0.loss, for: access))
            }
        }
        $0.include(images) { ($0.live, $0.live.node.imageReport(limit: maxCount), $0.access) }
    }
    private static let images = Shape<(live: LiveNode, report: ImageReport, access: Access?)> {
        $0.member("stored_images", "The number of images and unfinished uploads.") {
            $0.live.node.state.images.count
        }
        $0.member("verified_images", "How many of them a verification in progress has read.") {
            $0.report.verifiedCount
        }
        $0.member("missing_images", "How many it lacked at its last verification, and still does.")
        {
            $0.report.missingCount
        }
        $0.member("damaged_images", "How many of their files it knows to be damaged or gone.") {
            $0.report.damagedCount
        }
        $0.member("unavailable_images", "How many of those no connected member has supplied.") {
            $0.report.unavailableCount
        }
        $0.member("unrecoverable_images", "How many of those no member has.") {
            $0.report.unrecoverableCount
        }
        $0.member("pending_pieces", "About how many pieces of the other images it is repairing.") {
            $0.report.pendingPieceCount
        }
        $0.list(
            "images", of: lostImage,
            "Up to \(maxCount) unavailable images, the unrecoverable ones first."
        ) { live, report, access in
            report.items.map { ($0, live.node.contents(ofImage: $0.id, for: access)) }
        }
        $0.member(
            "image_directory",
            "`own`, `unknown` so far, or why the node refuses it: `missing`, `unmarked`, `foreign` or `unusable`."
        ) { $0.report.directory.rawValue }
        $0.member("shares_images_with", "The nodes that use the same image directory.") {
            $0.report.sharers
        }
    }
    private static let lostImage = Shape<(item: ImageReport.Item, lost: LostImage)> {
        $0.member("id", "The ID of the image.") { $0.lost.id }
        $0.member("contents", "The image, in words.") { $0.lost.description }
        $0.optional("name", "Its file name, if you may list all images.") { $0.lost.name }
        $0.optional("owner", "Its owner, if you may list all images.") { $0.lost.owner }
        $0.optional("room_id", "Its room, if you may list all images.") { $0.lost.room?.id }
        $0.member(
            "possible_holders",
            "The members that may have a copy; empty if the image is unrecoverable."
        ) { $0.item.possibleHolders }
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

// Steps the node to verify its data, give up blocks or images, or adopt the image directory.
extension LiveNode {
    func blockReport(for access: Access?) -> HTTPResponse {
        BlockRoutes.report.response((self, node.base, access))
    }

    func verifyBlocks() -> HTTPResponse {
        step(.verifyBlocks)
        step(.verifyImages)
        return Self.accepted
    }

    /// Gives up all of the blocks, or none.
    func giveUpBlocks(named list: String) -> HTTPResponse {
        let names = Set(list.split(separator: ",").map(String.init))
        let blocks = node.base.damagedBlocks(limit: BlockRoutes.maxCount)
            .filter { names.contains("\($0.name)") }
        if let reason = blocks.compactMap(obstacle(toGivingUp:)).first {
            return HTTPProblem(.conflict, "Not given up", reason).response
        }
        for block in blocks {
            log.error(
                "an operator gives up a block",
                ["block": "\(block.name)", "contents": "\(node.state.contents(of: block.loss))"])
        }
        step(.giveUpBlocks(blocks.map(\.name)))
        return Self.accepted
    }

    /// Gives up all of the images, or none.
    func giveUpImages(named list: String) -> HTTPResponse {
        let ids = Set(list.split(separator: ",").map(String.init))
        let images = node.imageReport(limit: BlockRoutes.maxCount).items
            .filter { ids.contains($0.id) }
        guard !images.isEmpty else { return Self.accepted }
        let reason =
            images.compactMap { obstacle(holders: $0.possibleHolders) }.first
            ?? (node.base.session == nil ? summary : nil)
        if let reason { return HTTPProblem(.conflict, "Not given up", reason).response }
        for image in images {
            let owner = node.state.images[image.id]?.owner
            log.error(
                "an operator gives up an image",
                ["image": .text(image.id), "owner": .text(owner ?? "none")])
        }
        step(.giveUpImages(images.map(\.id)))
        return Self.accepted
    }

    func adoptDirectory() -> HTTPResponse {
        let status = node.imageDirectory
        guard status != .own else { return Self.accepted }
        guard status != .foreign else {
            let reason =
                "\(settings.imageDirectory) belongs to another cluster. Give \(settings.node) "
                + "a directory of its own."
            return HTTPProblem(.conflict, "Not adopted", reason).response
        }
        log.warning(
            "an operator adopts the image directory", ["directory": .text(settings.imageDirectory)])
        step(.adoptImageDirectory)
        return Self.accepted
    }

    private func obstacle(holders: [NodeID]) -> String? {
        guard !holders.isEmpty else { return nil }
        let names = holders.map(\.description).joined(separator: ", ")
        return "\(names) may still have a copy. Start or upgrade every member, or remove those "
            + "that are permanently lost."
    }

    private func obstacle(toGivingUp block: DamagedBlock) -> String? {
        if let reason = obstacle(holders: block.possibleHolders) { return reason }
        if let index = node.base.stalledEntry {
            return
                "Entry \(index.rawValue) needs a damaged block, so this node cannot apply a later one."
        }
        return node.base.session == nil ? summary : nil
    }

    private static let accepted = BlockRoutes.pending.response((), status: .accepted)
}
