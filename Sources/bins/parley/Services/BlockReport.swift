/// A node's response to `GET /blocks`.
struct BlockReport {
    struct Block {
        let name: String
        let contents: String
        /// Empty if the block is unrecoverable.
        let possibleHolders: [String]
    }

    let node: String
    let stored: Int64
    /// Nil unless a verification is in progress.
    let verified: Int64?
    let damaged: Int64
    let unrecoverable: Int64
    let stalledEntry: Int64?
    private(set) var blocks: [Block] = []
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
        reader.forEach("blocks") {
            blocks.append(
                Block(
                    name: reader.string("name") ?? "", contents: reader.string("contents") ?? "",
                    possibleHolders: reader.strings("possible_holders") ?? []))
            return true
        }
    }

    /// Adds the findings of `parley doctor`.
    func diagnose(into report: DoctorCommand.Report) {
        func examples(_ blocks: [Block], of count: Int64) -> String {
            let named = blocks.prefix(3).map(\.contents)
            return (["\(count)"] + named + (count > named.count ? ["see parley blocks list"] : []))
                .joined(separator: "; ")
        }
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
