/// The reference model of the replicated metadata of images.
package struct ImageModel: Sendable {
    package struct Image: Sendable {
        package let properties: NewImage
        package let owner: String?
        package var room: UniqueID?
        /// When its room was deleted. Clients no longer see it.
        var hiddenAt: ClusterTime?
        /// The bytes that count against the quota.
        var reserved: UInt64
        var pieces: [ImagePiece] = []
        var lease: UInt64 = 0
        /// How many bytes each node has.
        var held = SortedMap<NodeID, UInt64>()
        /// When the upload was created, or last got a lease or pieces.
        var progressAt: ClusterTime

        var offset: UInt64 { pieces.reduce(0) { $0 + $1.length } }
        package var isComplete: Bool { offset == properties.length }
    }

    package private(set) var images = SortedMap<TextKey, Image>()
    private var coordinator: Coordinator?
    /// The voting members.
    package var voters: [NodeID] = []
    /// The caller of the command that is being applied.
    package var caller: String?
    package var limits = StateLimits()
    /// The cluster version.
    package var version: UInt32 = 0

    package init() {}

    // MARK: Commands

    package mutating func apply(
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
            guard let reserved = reservation(for: new.length, of: owner, in: command.quota) else {
                return .refused(.overQuota)
            }
            images[id] = Image(
                properties: new, owner: owner, room: new.room, reserved: reserved,
                progressAt: entry.calendarTime)
            guard case .begin = command, new.length > 0 else { return .done(.made) }
            return apply(.take, to: id, entry)
        case (_, nil): return .refused(.absent)
        case (_, let image?) where image.hiddenAt != nil: return .refused(.absent)
        case (.remove, _?):
            images[id] = nil
            return .done(.removed)
        case (.take, var image?):
            if image.isComplete { return .refused(.state(view(image, at: entry.calendarTime))) }
            image.lease = entry.fence
            image.progressAt = entry.calendarTime
            images[id] = image
            let lease = UploadLease(
                number: entry.fence, start: image.offset, length: image.properties.length,
                epoch: coordinator?.epoch ?? 0)
            return .done(.taken(lease))
        case (.add(let new), let image?): return add(new, to: image, id, entry)
        case (.reserve(let through, let quota), let image?):
            return reserve(through, in: quota, for: image, id)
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
        guard new.start == current.offset, image.offset <= image.reserved else {
            return .refused(.superseded)
        }
        for holder in new.holders { image.held[holder] = image.offset }
        image.progressAt = entry.calendarTime
        images[id] = image
        return .done(.added(image.offset))
    }

    /// Nil if a new upload does not fit beside all that its owner has declared. Bytes that have not
    /// arrived get at most an eighth of what is free.
    private func reservation(for length: UInt64, of owner: String?, in quota: UInt64?) -> UInt64? {
        guard let quota else { return length }
        let own = images.values.filter { owner != nil && $0.owner == owner }
        let wanted = own.reduce(length) { $0 + $1.properties.length - $1.reserved }
        guard fits(wanted, in: quota, for: owner) else { return nil }
        let unsent = images.values.reduce(length) { $0 + $1.reserved - $1.offset }
        return unsent <= (quota - used) / 8 || !version.supports(.gradualReservations) ? length : 0
    }

    /// Bytes that have arrived get their space, and an eighth more if that fits.
    private mutating func reserve(
        _ received: UInt64, in quota: UInt64?, for image: Image, _ id: TextKey
    ) -> ExpectedOutcome<ImageAnswer> {
        let length = image.properties.length
        guard received <= length else { return .refused(.absent) }
        guard received > image.reserved else { return .done(.noted) }
        var granted = length
        if let quota {
            granted = min(received * 9 / 8, length)
            if !fits(granted - image.reserved, in: quota, for: image.owner) { granted = received }
            guard fits(granted - image.reserved, in: quota, for: image.owner) else {
                return .refused(.overQuota)
            }
        }
        images[id]?.reserved = granted
        return .done(.noted)
    }

    /// The last tenth of the quota is for callers who hold at most an eighth of what is left.
    private func fits(_ length: UInt64, in quota: UInt64, for caller: String?) -> Bool {
        guard used + length <= quota else { return false }
        guard let caller, used + length > quota - quota / 10 else { return true }
        return self.length(of: caller) + length <= (quota - used) / 8
    }

    private var used: UInt64 { images.values.reduce(0) { $0 + $1.reserved } }

    private func length(of owner: String) -> UInt64 {
        images.values.reduce(0) { $0 + ($1.owner == owner ? $1.reserved : 0) }
    }

    // MARK: Expiry

    private func expiry(of image: Image) -> ClusterTime? {
        image.isComplete ? nil : image.progressAt + limits.uploadExpiry
    }

    /// When each unfinished upload is removed.
    package var expiries: [(ClusterTime?, TextKey)] {
        images.map { (expiry(of: $0.value), $0.key) }
    }

    package var nextExpiry: ClusterTime? {
        earliest(
            images.values.compactMap(expiry).min(), hidden.first.flatMap { images[$0]?.hiddenAt })
    }

    /// The images of deleted rooms, in the order of their removal.
    private var hidden: [TextKey] {
        images.compactMap { id, image in
            image.hiddenAt == nil ? nil : image.room.map { Pair($0, id) }
        }.sorted().map(\.second)
    }

    package mutating func expire(stalled: [TextKey]) {
        for id in stalled { images[id] = nil }
        for id in hidden.prefix(limits.expiriesPerEntry - stalled.count) { images[id] = nil }
    }

    /// Hides and returns the images whose room has just been deleted.
    package mutating func hide(at stamp: ClusterTime, unless exists: (UniqueID) -> Bool)
        -> [TextKey]
    {
        let ids = images.filter { $0.value.hiddenAt == nil && $0.value.room.map(exists) == false }
            .map(\.key)
        for id in ids { images[id]?.hiddenAt = stamp }
        return ids
    }

    // MARK: Queries

    package func answer(_ lookup: ImageLookup, of id: TextKey, at now: ClusterTime) -> ImageAnswer {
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
    package func time(of answer: ImageAnswer, about id: String, since stamp: ClusterTime)
        -> ClusterTime?
    {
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
