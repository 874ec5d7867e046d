import LiveCodecs
import LiveLoop
import Protocols

/// A node's response to `GET /blocks`.
struct BlockReport {
    /// A block or an image.
    struct Item {
        let name: String
        let contents: String
        /// Empty if it is unrecoverable.
        let possibleHolders: [String]
    }

    struct Images {
        var stored: Int64 = 0
        /// Nil unless a verification is in progress.
        var verified: Int64?
        /// Each count includes the next one.
        var damaged: Int64 = 0, unavailable: Int64 = 0, unrecoverable: Int64 = 0
        var missing: Int64 = 0
        var pendingPieces: Int64 = 0
        /// The first unavailable ones. Their names are their IDs.
        var listed: [Item] = []
        var sharers: [String] = []
        var directory = ImageDirectoryStatus.own
    }

    let node: String
    let boot: Int64?
    let votes: Bool
    let isIncomplete: Bool
    let damagedFiles: [String]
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
        self.node = node
        self.damaged = damaged
        boot = reader.int64("boot")
        votes = reader.bool("votes") ?? true
        isIncomplete = reader.bool("incomplete") ?? false
        damagedFiles = reader.strings("damaged_files") ?? []
        stored = reader.int64("stored") ?? 0
        verified = reader.int64("verified")
        unrecoverable = reader.int64("unrecoverable") ?? 0
        stalledEntry = reader.int64("stalled_entry")
        json = String(decoding: response.body, as: UTF8.self)
        blocks = Self.items("blocks", named: "name", reader)
        images.stored = reader.int64("stored_images") ?? 0
        images.verified = reader.int64("verified_images")
        images.damaged = reader.int64("damaged_images") ?? 0
        images.unavailable = reader.int64("unavailable_images") ?? 0
        images.unrecoverable = reader.int64("unrecoverable_images") ?? 0
        images.missing = reader.int64("missing_images") ?? 0
        images.pendingPieces = reader.int64("pending_pieces") ?? 0
        images.sharers = reader.strings("shares_images_with") ?? []
        images.directory =
            reader.string("image_directory").flatMap(ImageDirectoryStatus.init) ?? .own
        images.listed = Self.items("images", named: "id", reader)
    }

    /// The first images that each node knows to be unrecoverable. Each is asked once, and may refuse.
    static func lostImages(at nodes: NodeClient) -> [Item] {
        ((try? nodes.eachNode()) ?? []).flatMap { node -> [Item] in
            let response = try? node.requestWithToken("GET", "/blocks", within: .seconds(1))
            let report = response.flatMap { try? BlockReport($0) }
            return report?.images.listed.filter(\.possibleHolders.isEmpty) ?? []
        }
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
    var hasDamage: Bool {
        damaged + images.damaged > 0 || !damagedFiles.isEmpty || images.directory.isRefused
    }
    var lacksCopies: Bool { isIncomplete || images.missing > 0 }

    /// What the node has yet to fetch or replace. It falls as the node makes progress.
    var pendingCount: Int {
        let fetched =
            (votes && !images.directory.isRefused ? images.missing : 0) + (isIncomplete ? 1 : 0)
        return Int(damaged - unrecoverable + images.pendingPieces + fetched) + damagedFiles.count
    }

    /// True if the finding counts items of this report.
    static func describes(_ finding: Finding.Name) -> Bool {
        [.damagedBlocks, .unrecoverableBlocks, .unavailableImages, .unrecoverableImages]
            .contains(finding)
    }

    /// The first items that the finding counts, to be appended to its facts.
    func examples(for finding: Finding.Name) -> String {
        let isAboutBlocks = finding == .damagedBlocks || finding == .unrecoverableBlocks
        let isLost = finding == .unrecoverableBlocks || finding == .unrecoverableImages
        let items = (isAboutBlocks ? blocks : images.listed).filter {
            $0.possibleHolders.isEmpty == isLost
        }
        let named =
            items.prefix(3).map(\.contents) + (items.count > 3 ? ["see parley blocks list"] : [])
        return named.map { "; \($0)" }.joined()
    }
}
