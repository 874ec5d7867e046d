/// The reference model of the replicated metadata of images.
struct ImageModel: Sendable {
    struct Image: Sendable {
        let properties: NewImage
        let owner: String?
        var room: UniqueID?
        /// When its room was deleted. Clients no longer see it.
        var hiddenAt: ClusterTime?
        var pieces: [ImagePiece] = []
        var lease: UInt64 = 0
        /// How many bytes each node has.
        var held = SortedMap<NodeID, UInt64>()
        /// When the upload was created, or last got a lease or pieces.
        var progressAt: ClusterTime

        var offset: UInt64 { pieces.reduce(0) { $0 + $1.length } }
        var isComplete: Bool { offset == properties.length }
    }

    private(set) var images = SortedMap<TextKey, Image>()
    private var coordinator: Coordinator?
    /// The voting members.
    var voters: [NodeID] = []
    /// The caller of the command that is being applied.
    var caller: String?
    var limits = StateLimits()

    // MARK: Commands

    mutating func apply(
        _ command: ImageCommand, to id: TextKey, _ entry: ModelEntry
    ) -> ExpectedOutcome<ImageAnswer> {
        switch (command, images[id]) {
        case (.appoint(let node), _):
            let appointed = Coordinator(node: node, epoch: entry.fence)
            coordinator = appointed
            return .done(.appointed(appointed))
        case (.make, _?), (.makeWithin, _?), (.makeFor, _?), (.begin, _?): return .refused(.exists)
        case (.make(let new), nil), (.makeWithin(let new, _), nil), (.makeFor(let new, _, _), nil),
            (.begin(let new, _, _), nil):
            let owner = command.owner ?? caller
            if let quota = command.quota, !fits(new.length, in: quota, for: owner) {
                return .refused(.overQuota)
            }
            images[id] = Image(
                properties: new, owner: owner, room: new.room, progressAt: entry.stamp)
            guard case .begin = command, new.length > 0 else { return .done(.made) }
            return apply(.take, to: id, entry)
        case (_, nil): return .refused(.absent)
        case (_, let image?) where image.hiddenAt != nil: return .refused(.absent)
        case (.remove, _?):
            images[id] = nil
            return .done(.removed)
        case (.take, var image?):
            if image.isComplete { return .refused(.state(view(image, at: entry.stamp))) }
            image.lease = entry.fence
            image.progressAt = entry.stamp
            images[id] = image
            let lease = UploadLease(
                number: entry.fence, start: image.offset, length: image.properties.length,
                epoch: coordinator?.epoch ?? 0)
            return .done(.taken(lease))
        case (.add(let new), let image?): return add(new, to: image, id, entry)
        case (.hold(let node, let through), var image?):
            image.held[node] = max(image.held[node] ?? 0, min(through, image.offset))
            images[id] = image
            return .done(.noted)
        case (.lose(let node, let from), var image?):
            image.held[node] = image.held[node].map { min($0, from) }
            images[id] = image
            return .done(.noted)
        }
    }

    /// Pieces count only under the latest lease and coordinator, and if a majority has them.
    private mutating func add(
        _ new: AddedPieces, to current: Image, _ id: TextKey, _ entry: ModelEntry
    ) -> ExpectedOutcome<ImageAnswer> {
        guard new.lease == current.lease else { return .refused(.superseded) }
        let isMajority = 2 * voters.count(where: new.holders.contains) > voters.count
        guard new.epoch == coordinator?.epoch, isMajority else {
            return .refused(.otherEpoch(coordinator?.epoch ?? 0))
        }
        var image = current
        image.pieces += new.pieces
        guard new.start == current.offset, image.offset <= image.properties.length else {
            return .refused(.superseded)
        }
        for holder in new.holders { image.held[holder] = image.offset }
        image.progressAt = entry.stamp
        images[id] = image
        return .done(.added(image.offset))
    }

    /// An upload counts with its declared length. The last tenth of the quota is for callers who
    /// hold at most an eighth of what is left.
    private func fits(_ length: UInt64, in quota: UInt64, for caller: String?) -> Bool {
        let used = totalLength
        guard used + length <= quota else { return false }
        guard let caller, used + length > quota - quota / 10 else { return true }
        return self.length(of: caller) + length <= (quota - used) / 8
    }

    private var totalLength: UInt64 { images.values.reduce(0) { $0 + $1.properties.length } }

    private func length(of owner: String) -> UInt64 {
        images.values.reduce(0) { $0 + ($1.owner == owner ? $1.properties.length : 0) }
    }

    // MARK: Expiry

    private func expiry(of image: Image) -> ClusterTime? {
        image.isComplete ? nil : image.progressAt + limits.uploadExpiry
    }

    /// When each unfinished upload is removed.
    var expiries: [(ClusterTime?, TextKey)] { images.map { (expiry(of: $0.value), $0.key) } }

    var nextExpiry: ClusterTime? {
        earliest(
            images.values.compactMap(expiry).min(), hidden.first.flatMap { images[$0]?.hiddenAt })
    }

    /// The images of deleted rooms, in the order of their removal.
    private var hidden: [TextKey] {
        images.compactMap { id, image in
            image.hiddenAt == nil ? nil : image.room.map { Pair($0, id) }
        }.sorted().map(\.second)
    }

    mutating func expire(stalled: [TextKey]) {
        for id in stalled { images[id] = nil }
        for id in hidden.prefix(limits.expiriesPerEntry - stalled.count) { images[id] = nil }
    }

    /// Hides and returns the images whose room has just been deleted.
    mutating func hide(at stamp: ClusterTime, unless exists: (UniqueID) -> Bool) -> [TextKey] {
        let ids = images.filter { $0.value.hiddenAt == nil && $0.value.room.map(exists) == false }
            .map(\.key)
        for id in ids { images[id]?.hiddenAt = stamp }
        return ids
    }

    // MARK: Queries

    func answer(_ lookup: ImageLookup, of id: TextKey, at now: ClusterTime) -> ImageAnswer {
        let query = lookup.query
        guard query != .state else {
            guard let image = images[id], image.hiddenAt == nil else { return .absent }
            return .state(view(image, at: now))
        }
        let listed = images.filter { key, image in
            key >= id
                && (lookup.owner.map { image.owner == $0 } ?? (image.isComplete == (query == .list)))
        }
        let page = listed.prefix(limits.imagesPerPage).filter { $0.value.hiddenAt == nil }
        let next = listed.dropFirst(limits.imagesPerPage).first?.key.text
        guard query == .uploads else {
            let named = page.map { id, image in
                NamedImage(
                    id: id.text, name: image.properties.name, length: image.properties.length,
                    at: image.properties.at, isComplete: image.isComplete, owner: image.owner,
                    room: image.room)
            }
            return .list(named, next: next)
        }
        let uploads = page.filter { !$0.value.isComplete }.map { id, image in
            NamedUpload(
                id: id.text, view: view(image, at: now),
                holders: image.held.filter { $0.value == image.offset }.map(\.key),
                owner: image.owner, room: image.room)
        }
        return .uploads(uploads, next: next)
    }

    /// The cluster time that an answer reveals by the time that an upload has left.
    func time(of answer: ImageAnswer, about id: String, since stamp: ClusterTime) -> ClusterTime? {
        let views: [(id: String, view: ImageView)] =
            switch answer {
            case .state(let view): [(id, view)]
            case .uploads(let uploads, _): uploads.map { ($0.id, $0.view) }
            default: []
            }
        // An upload with no time left shows only that its expiry has passed.
        let times = views.compactMap { id, view -> ClusterTime? in
            guard let left = view.left, let end = images[TextKey(id)].flatMap(expiry) else {
                return nil
            }
            return left > .zero ? end + (.zero - left) : max(end, stamp)
        }
        return times.max()
    }

    private func view(_ image: Image, at now: ClusterTime) -> ImageView {
        // Clients cache images by this tag, so it must stay the same in every release.
        var tag = Digest(image.offset)
        for piece in image.pieces { tag.combine(piece.hash) }
        return ImageView(
            image.properties, offset: image.offset,
            tag: image.offset == image.properties.length ? tag.value : 0,
            left: expiry(of: image).map { $0 > now ? $0 - now : .zero })
    }
}
