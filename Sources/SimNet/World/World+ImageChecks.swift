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
}

// Compares the image files with the log, and with what clients were told. The expected bytes follow
// from an image's ID; see `imageContent`.
extension World {
    mutating func failImages(_ message: String) { fail(ImageChecker.name, message) }

    // MARK: Files

    /// The images according to a node that has applied everything that is committed, if one has.
    private var latestImages: Images? {
        let committed = checkers.lastCommitted
        return nodes.indices.first { nodes[$0].core.state.applied.index == committed }
            .map { nodes[$0].core.state.images }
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
        damageImages()
    }

    /// Checks the file on which an operation has just completed.
    mutating func checkFile(after step: ImageFileStep, _ host: Int) {
        switch step {
        case .write(let id, _, _), .remove(let id):
            guard isSimulatedImage(id), let image = latestImages?[id] else { return }
            checkCopy(of: image, TextKey(id), host)
        case .assignName(let id, let name):
            guard isSimulatedImage(id), hosts[host].images.names[TextKey(id)] != nil,
                !hosts[host].hasLost(id), let image = latestImages?[id],
                name != image.name || !hosts[host].has(image.length, of: id)
            else { return }
            failImages("\(hosts[host].id) names \(id) '\(name)', which is wrong or too early")
        case .read, .readPart, .list, .hash, .probe, .digest: break
        }
    }

    /// A node has synced all bytes for which the log lists it, unless a fault has destroyed them.
    private mutating func checkCopy(of image: Image, _ key: TextKey, _ host: Int) {
        guard let held = image.holders[hosts[host].id], !hosts[host].has(held, of: key.text),
            !hosts[host].hasLost(key.text)
        else { return }
        failImages(
            "\(hosts[host].id) is listed as having \(held) bytes of \(key.text), but has not synced "
                + "them, or has other bytes")
    }

    // MARK: Clients

    /// A majority of the members has synced the bytes that a client was told are safe.
    ///
    /// Copies that were destroyed or removed since then still count. The smallest membership
    /// applies that any node knows, or that the cluster has had during the upload.
    mutating func checkMajority(_ count: UInt64, of id: String) {
        let holders = hosts.filter { $0.hasHad(count, of: id) }
        let members = hosts.indices.filter { environment.hosts[$0].status == .up }
            .map { nodes[$0].members.count }.filter { $0 > 0 }
        let fewest = min(
            members.min() ?? hosts.count, imageChecks.fewestVoters[TextKey(id)] ?? .max)
        guard holders.count <= fewest / 2 else { return }
        failImages("\(count) bytes of \(id) are reported safe, but only on \(holders.map(\.id))")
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
        let total = nodes[host].core.state.images.table.values.reduce(new.length) {
            $0 + $1.value.length
        }
        let quota = options.limits.imageQuota
        let pending = nodes[host].pendingCount
        imageChecks.refusal = nil
        step(host, event)
        if total > quota, nodes[host].pendingCount > pending {
            failImages("\(hosts[host].id) accepts images of \(total) bytes; the quota is \(quota)")
        }
        // The model judges the reserve of a closed cluster when the command is applied.
        let room = nodes[host].core.imageQuota
        let unreserved = options.load.tokens ? room - room / 10 : room
        // A state that is nearly full causes the same error.
        if total <= unreserved, imageChecks.refusal == .stateFull,
            nodes[host].core.state.byteCount + 8_192 * hosts.count < nodes[host].core.stateLimit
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
        for host in members where !imageChecks.clients.isEmpty {
            let id = hosts[host].id
            let disk = hosts[host].images
            let images = nodes[host].core.state.images
            for (key, _) in disk.files where images[key.text] == nil {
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
                    || !hosts[host].has(image.length, of: key.text)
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
            let ids = nodes[host].core.state.images.table.values.map(\.key.text).filter(
                isSimulatedImage)
            try ImageChecker.require(
                Set(ids.map(uploadName)).count == ids.count,
                "a repeated POST has made two of \(ids)")
        }
        for case .images(let client) in clients where !core.isEmpty {
            for image in client.images
            where image.isComplete && !image.isShared && !imageChecks.givenUp.contains(image.id) {
                try ImageChecker.require(
                    nodes[core[0]].state.images[image.id]?.isComplete == true
                        && core.contains { hosts[$0].hasHad(image.length, of: image.id) },
                    "image \(image.id) was complete, but no node has it any more")
            }
        }
    }
}

extension Host {
    /// True if the first bytes of the image are synced and correct.
    fileprivate func has(_ count: UInt64, of id: String) -> Bool {
        (images.synced[TextKey(id)] ?? []).starts(with: imageContent(of: id, count: count))
    }

    /// Like `has`, but also true if the file was removed or destroyed.
    fileprivate func hasHad(_ count: UInt64, of id: String) -> Bool {
        has(count, of: id) || hasLost(id)
            || images.removed[TextKey(id)]?.starts(with: imageContent(of: id, count: count)) == true
    }
}
