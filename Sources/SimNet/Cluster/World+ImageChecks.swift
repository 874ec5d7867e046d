/// The state of the world's checks on images.
struct ImageChecks: Sendable {
    /// The numbers of the image clients.
    var clients: [Int] = []
    /// When all files are next compared with the log.
    var nextInspection: Int64 = 0
    var inspectionCount = 0
    /// The images that the operator has given up.
    var givenUp: Set<String> = []
    /// The last error with which a node refused a command or query about an image.
    var refusal: RequestError?
    /// The fewest voters that the cluster has had since an image got its first file, if they have
    /// changed since.
    var fewestVoters = SortedMap<TextKey, Int>()
    /// For an image that a `POST` has created: whether a client was told that it has the other file.
    var isOther = SortedMap<TextKey, Bool>()

    /// The bytes with which an image may begin. Until a client has been told, they may be those of any
    /// attempt, but not a mix.
    func contents(of id: String, count: UInt64) -> [[UInt8]] {
        let files =
            isPostedImage(id) ? isOther[TextKey(id)].map { [$0] } ?? [false, true] : [false]
        return files.map { imageContent(of: id, count: count, isOther: $0) }
    }
}

// Compares the image files with the log, and with what clients were told. The expected bytes follow
// from an image's ID, and from which of its two files a client has sent; see `imageContent`.
extension World {
    mutating func failImages(_ message: String) { fail(UploadChecker.name, message) }

    // MARK: Files

    /// The images according to a node that has applied everything that is committed, if one has.
    var latestImages: Images? {
        let committed = checkers.lastCommitted
        return nodes.indices.first { nodes[$0].base.state.applied.index == committed }
            .map { nodes[$0].base.state.images }
    }

    /// Compares all files with the log, about once a second.
    mutating func inspectImages() {
        guard now >= imageChecks.nextInspection, let images = latestImages else { return }
        imageChecks.nextInspection = now + Interval.seconds(1).nanoseconds
        for (key, image) in images.table.values
        where isSimulatedImage(key.text) && images[key.text] != nil {
            for host in hosts.indices { checkCopy(of: image, key, host) }
        }
        imageChecks.inspectionCount += 1
        for host in hosts.indices where isHealthy(host) { attendToImages(host) }
        attendToImageVolumes(images)
        damageImages()
    }

    /// Checks the file on which an operation has just completed.
    mutating func checkFile(after step: ImageFileStep, _ host: Int) {
        switch step {
        case .write(let id, _, _, _, _), .remove(let id, _):
            guard isSimulatedImage(id), let image = latestImages?[id] else { return }
            checkCopy(of: image, TextKey(id), host)
        case .assignName(let id, let name):
            // In a shared directory, a late node may name a new image that has the same ID.
            guard isSimulatedImage(id), hosts[host].images.names[TextKey(id)] != nil,
                !hosts[host].hasLost(id), !hosts[host].images.isShared,
                let image = latestImages?[id],
                name != image.name || !has(image.length, of: id, host)
            else { return }
            failImages("\(hosts[host].id) names \(id) '\(name)', which is wrong or too early")
        case .read, .readPart, .list, .hash, .probe, .digest, .testWrite, .inspect, .claim: break
        }
    }

    /// A node has synced all bytes for which the log lists it, unless a fault has destroyed them.
    private mutating func checkCopy(of image: Image, _ key: TextKey, _ host: Int) {
        guard let held = image.holders[hosts[host].id], !has(held, of: key.text, host),
            !hosts[host].hasLost(key.text)
        else { return }
        failImages(
            "\(hosts[host].id) is listed as having \(held) bytes of \(key.text), but has not synced "
                + "them, or has other bytes")
    }

    /// Only the length is compared, because bytes that are not safe yet may be any.
    mutating func checkStored(_ count: UInt64, of id: String, _ host: Int) {
        let key = TextKey(id)
        guard isSimulatedImage(id), UInt64(hosts[host].images.synced[key]?.count ?? 0) < count,
            !hosts[host].images.removed.contains(key), !hosts[host].hasLost(id)
        else { return }
        failImages(
            "\(hosts[host].id) acknowledges \(count) bytes of \(id), which it has not synced")
    }

    /// True if the first bytes of the image are synced and correct.
    private func has(_ count: UInt64, of id: String, _ host: Int) -> Bool {
        begins(hosts[host].images.synced[TextKey(id)] ?? [], with: count, of: id)
    }

    /// Like `has`, but also true if the file was removed or destroyed.
    private func hasHad(_ count: UInt64, of id: String, _ host: Int) -> Bool {
        has(count, of: id, host) || hosts[host].hasLost(id)
            || hosts[host].images.removed[TextKey(id)].map { begins($0, with: count, of: id) }
                == true
    }

    private func begins(_ file: [UInt8], with count: UInt64, of id: String) -> Bool {
        imageChecks.contents(of: id, count: count).contains { file.starts(with: $0) }
    }

    // MARK: Clients

    /// From now on, the image must have the bytes that the client was told are safe.
    mutating func check(_ confirmation: ImageClient.Confirmation) {
        let id = confirmation.image
        if confirmation.offset > firstDifference(of: id) {
            guard imageChecks.isOther[TextKey(id)] != !confirmation.isOther else {
                return failImages("two different files are reported safe as \(id)")
            }
            imageChecks.isOther[TextKey(id)] = confirmation.isOther
        }
        checkMajority(confirmation.offset, of: id)
    }

    /// A majority of the members has synced the bytes that a client was told are safe.
    ///
    /// Copies that were destroyed or removed since then still count. The smallest membership
    /// applies that any node knows, or that the cluster has had during the upload.
    private mutating func checkMajority(_ count: UInt64, of id: String) {
        let holders = hosts.indices.filter { hasHad(count, of: id, $0) }.map { hosts[$0].id }
        let members = hosts.indices.filter { environment.hosts[$0].status == .up }
            .map { nodes[$0].members.count }.filter { $0 > 0 }
        let fewest = min(
            members.min() ?? hosts.count, imageChecks.fewestVoters[TextKey(id)] ?? .max)
        guard holders.count <= fewest / 2 else { return }
        failImages("\(count) bytes of \(id) are reported safe, but only on \(holders)")
    }

    /// Call it before `voters` changes.
    mutating func recordVotersOfImages() {
        guard !voters.ids.isEmpty else { return }
        for (id, _) in hosts.flatMap(\.images.files) {
            imageChecks.fewestVoters[id] = min(
                imageChecks.fewestVoters[id] ?? .max, voters.ids.count)
        }
    }

    /// Steps a node. It must refuse a new image that exceeds the quota, and no other.
    mutating func stepCheckingQuota(_ host: Int, _ event: NodeEvent) {
        guard options.limits.imageQuota > 0, !hosts[host].isStepping,
            case .request(_, .service(let message, _)) = event,
            let new = message.command(to: Images.self)?.newImage, new.length <= Images.maxLength
        else { return step(host, event) }
        let images = nodes[host].base.state.images.table.values
        let total = images.reduce(new.length) { $0 + $1.value.reserved }
        // The caller's own uploads count in full, and any upload with an owner may be one.
        let declared = images.reduce(new.length) {
            $0 + ($1.value.owner == nil ? $1.value.reserved : $1.value.length)
        }
        let quota = options.limits.imageQuota
        let pending = nodes[host].pendingCount
        imageChecks.refusal = nil
        step(host, event)
        if total > quota, nodes[host].pendingCount > pending {
            failImages("\(hosts[host].id) accepts images of \(total) bytes; the quota is \(quota)")
        }
        // The model judges the reserve of a closed cluster when the command is applied.
        let room = nodes[host].base.imageQuota
        let unreserved = options.load.tokens ? room - room / 10 : room
        // A state that is nearly full causes the same error.
        if declared <= unreserved, imageChecks.refusal == .stateFull,
            nodes[host].base.state.byteCount + 8_192 * hosts.count < nodes[host].base.stateLimit
                / 10 * 9
        {
            failImages("\(hosts[host].id) refuses images of \(total) bytes; the quota is \(quota)")
        }
    }

    // MARK: The end of a run

    /// The files that these members, which have applied the same entries, must still remove, name
    /// or repair.
    func unfinishedImageWork(on members: [Int]) -> [String] {
        var work: [String] = []
        // A late write may leave a file in a shared directory, which only that node knows of.
        let isAttended = members.count == hosts.count && hosts.allSatisfy(\.images.isShared)
        for host in members where !imageChecks.clients.isEmpty {
            let id = hosts[host].id
            let disk = hosts[host].images
            let images = nodes[host].base.state.images
            for (key, _) in disk.files
            where images[key.text] == nil && (!disk.isShared || isAttended) {
                work.append("\(id) keeps the file of the removed image \(key.text)")
            }
            for (key, _) in images.table.values where images[key.text] == nil {
                work.append("\(id) keeps \(key.text), whose room is deleted")
            }
            for (key, image) in images.table.values
            where isSimulatedImage(key.text) && image.length > 0
                && image.holders[id] == image.length
            {
                if !isIntact(image, key.text, on: [host])
                    || !has(image.length, of: key.text, host)
                {
                    work.append("\(id) is listed as having \(key.text), but its file is damaged")
                } else if disk.names[key] == nil {
                    work.append("\(id) has no readable name for \(key.text)")
                }
            }
        }
        return work
    }

    /// Every image that its client has completed and not removed is still there, unless the
    /// operator has given it up.
    ///
    /// `core` is the healthy majority. If it is empty, for example because an operator has removed all
    /// of its members, the images are on other nodes.
    func checkImages(on core: [Int]) throws(Violation) {
        if let host = core.first, options.keysOutlastRun {
            let ids = nodes[host].base.state.images.table.values.map(\.key.text).filter(
                isSimulatedImage)
            try UploadChecker.require(
                Set(ids.map(uploadName)).count == ids.count,
                "a repeated POST has made two of \(ids)")
        }
        for case .images(let client) in clients where !core.isEmpty {
            for image in client.images
            where image.isComplete && !image.isShared && !imageChecks.givenUp.contains(image.id) {
                try UploadChecker.require(
                    nodes[core[0]].state.images[image.id]?.isComplete == true
                        && core.contains { hasHad(image.length, of: image.id, $0) },
                    "image \(image.id) was complete, but no node has it any more")
            }
        }
    }
}
