/// A node's response to `GET /blocks`.
struct BlockReport {
    /// A block or an image.
    struct Item {
        let name: String
        let contents: String
        /// Empty if it is unrecoverable.
        let possibleHolders: [String]
    }

    /// All zero for a node that does not report on its images.
    struct Images {
        var stored: Int64 = 0
        /// Nil unless a verification is in progress.
        var verified: Int64?
        /// Each count includes the next one.
        var damaged: Int64 = 0, unavailable: Int64 = 0, unrecoverable: Int64 = 0
        var pendingPieces: Int64 = 0
        /// The first unavailable ones. Their names are their IDs.
        var listed: [Item] = []
        var sharers: [String] = []
    }

    let node: String
    let stored: Int64
    /// Nil unless a verification is in progress.
    let verified: Int64?
    let damaged: Int64
    let unrecoverable: Int64
    let stalledEntry: Int64?
    private(set) var blocks: [Item] = []
    private(set) var images = Images()
    let json: String

    init(_ response: HTTPResponse) throws {
        let reader = JSONReader(maximumBytes: 64 << 20)
        guard response.status == .ok, (try? reader.parse(response.body)) != nil,
            let node = reader.string("node"), let damaged = reader.int64("damaged")
        else { throw HTTPClient.Failure.unavailable("GET /blocks: \(response.detail)") }
        (self.node, self.damaged) = (node, damaged)
        (stored, verified) = (reader.int64("stored") ?? 0, reader.int64("verified"))
        unrecoverable = reader.int64("unrecoverable") ?? 0
        stalledEntry = reader.int64("stalled_entry")
        json = String(decoding: response.body, as: UTF8.self)
        blocks = Self.items("blocks", named: "name", reader)
        images.stored = reader.int64("stored_images") ?? 0
        images.verified = reader.int64("verified_images")
        images.damaged = reader.int64("damaged_images") ?? 0
        images.unavailable = reader.int64("unavailable_images") ?? 0
        images.unrecoverable = reader.int64("unrecoverable_images") ?? 0
        images.pendingPieces = reader.int64("pending_pieces") ?? 0
        images.sharers = reader.strings("shares_images_with") ?? []
        images.listed = Self.items("images", named: "id", reader)
    }

    private static func items(_ list: StaticString, named name: StaticString, _ reader: JSONReader)
        -> [Item]
    {
        var items: [Item] = []
        reader.forEach(list) {
            items.append(
                Item(
                    name: reader.string(name) ?? "", contents: reader.string("contents") ?? "",
                    possibleHolders: reader.strings("possible_holders") ?? []))
            return true
        }
        return items
    }

    var isVerifying: Bool { verified != nil || images.verified != nil }
    var hasDamage: Bool { damaged + images.damaged > 0 }

    private func examples(_ items: [Item], of count: Int64) -> String {
        let named = items.prefix(3).map(\.contents)
        return (["\(count)"] + named + (count > named.count ? ["see parley blocks list"] : []))
            .joined(separator: "; ")
    }

    /// Adds the findings of `parley doctor`.
    func diagnose(into report: DoctorCommand.Report) {
        diagnoseBlocks(into: report)
        if images.unrecoverable > 0 {
            let lost = images.listed.filter(\.possibleHolders.isEmpty)
            report.bad(
                "unrecoverable images at \(node): \(examples(lost, of: images.unrecoverable))",
                "No member has a good copy. If you have no other, accept the loss: "
                    + report.command("parley blocks give-up --accept-image-loss"))
        }
        if case let count = images.unavailable - images.unrecoverable, count > 0 {
            let others = images.listed.filter { !$0.possibleHolders.isEmpty }
            let holders = Set(others.flatMap(\.possibleHolders)).sorted().joined(separator: ", ")
            report.bad(
                "unavailable images at \(node): \(examples(others, of: count))",
                "No connected member has sent a good copy. Start or upgrade \(holders.isEmpty ? "all members" : holders)."
            )
        }
        if images.damaged > images.unavailable {
            report.warn(
                "damaged images at \(node): \(images.damaged - images.unavailable)",
                "It asks the other members for copies. Check its disk, and run: "
                    + report.command("parley blocks verify"))
        }
    }

    private func diagnoseBlocks(into report: DoctorCommand.Report) {
        if unrecoverable > 0 {
            let lost = blocks.filter(\.possibleHolders.isEmpty)
            report.bad(
                "unrecoverable blocks at \(node): \(examples(lost, of: unrecoverable))",
                // A stalled node cannot give a block up.
                stalledEntry != nil
                    ? "No member has a good copy."
                    : "No member has a good copy. Restore a backup, or accept the loss: "
                        + report.command("parley blocks give-up --accept-loss")
            )
        }
        if damaged > unrecoverable {
            let others = blocks.filter { !$0.possibleHolders.isEmpty }
            report.warn(
                "damaged blocks at \(node): \(examples(others, of: damaged - unrecoverable))",
                "It repairs them once it reaches a member with a copy. Check its disk, and run: "
                    + report.command("parley blocks verify")
            )
        }
        if let stalledEntry {
            report.bad(
                "\(node) cannot apply entry \(stalledEntry), which needs a damaged block",
                "It catches up from any member that has applied the entry. If none has, make a new cluster with parley restore "
                    + "--accept-loss. docs/Troubleshooting.md has the commands, under 'An entry cannot be applied'."
            )
        }
    }
}
