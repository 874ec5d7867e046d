// An image that faults have destroyed must be listed in the node's `ImageReport`, and no other may be
// given up.
extension World {
    /// True if each safe piece can be read from one of these hosts.
    func isIntact(_ image: Image, _ id: String, on group: [Int]) -> Bool {
        let contents = imageChecks.contents(of: id, count: image.offset)
        let files = group.compactMap { hosts[$0].images.files[TextKey(id)] }
        return image.pieces.indices.allSatisfy { index in
            let range =
                Int(image.pieces.offset(of: index))..<Int(image.pieces.offset(of: index + 1))
            return contents.contains { content in
                // While no client has been told, the pieces of an attempt that has lost are no copy.
                (contents.count == 1
                    || imageHash(of: Array(content[range])) == image.pieces[index].hash)
                    && files.contains {
                        $0.count >= range.upperBound && $0[range] == content[range]
                    }
            }
        }
    }

    /// The hosts that are voters or learners according to this node.
    func memberHosts(of host: Int) -> [Int] {
        let ids = nodes[host].members + nodes[host].learners
        return hosts.indices.filter { ids.contains(hosts[$0].id) }
    }

    // MARK: Damage is never silent

    /// The image whose file the node believes to be whole, if this read has found otherwise. Call it
    /// before the node gets the read's result, which may change what the node believes.
    func damagedImage(revealedBy step: ImageFileStep, _ host: Int) -> String? {
        guard let (id, range) = step.readRange, hosts[host].hasLost(id), isSimulatedImage(id),
            hosts[host].images.marks.isClaimed, nodes[host].base.session != nil,
            let image = nodes[host].base.state.images[id],
            image.isComplete, image.holders[hosts[host].id] == image.length
        else { return nil }
        let mode: ReadMode = if case .hash = step { .medium } else { .cached }
        let found = hosts[host].images.read(id, range, mode)
        let isCorrect = imageChecks.contents(of: id, count: range.upperBound).contains {
            found?.starts(with: $0.suffix(range.count)) == true
        }
        return isCorrect ? nil : id
    }

    /// Fails the run unless the node now counts the image as damaged. Call it with the image from
    /// `damagedImage`, after the node has handled the read's result.
    mutating func checkIsReported(_ id: String, _ host: Int) {
        guard environment.hosts[host].status == .up, nodes[host].base.state.images[id] != nil,
            !nodes[host].isDamaged(image: id)
        else { return }
        failImages("\(hosts[host].id) has read a damaged piece of \(id), and does not report it")
    }

    // MARK: The operator

    /// The operator verifies a damaged node from time to time, and tries to give up whatever it lists.
    /// The node must refuse that for any image of which a copy is left.
    mutating func attendToImages(_ host: Int) {
        guard phase != .chaos || !options.load.removesMembers else { return }
        let images = nodes[host].base.state.images
        let report = nodes[host].imageReport(limit: 100)
        let members = memberHosts(of: host)
        var accepted: [String] = []
        for item in report.items {
            guard let image = images[item.id], isSimulatedImage(item.id) else { continue }
            if item.possibleHolders.isEmpty {
                guard !isIntact(image, item.id, on: members) else {
                    // A disk that has failed a read may work again.
                    if members.contains(where: { hosts[$0].images.misread.contains(item.id) }) {
                        continue
                    }
                    return failImages(
                        "\(hosts[host].id) would give up \(item.id), of which a copy is left")
                }
                acceptLoss(ofImage: item.id)
            }
            accepted.append(item.id)
        }
        let kept = report.items.filter { !$0.possibleHolders.isEmpty }.map(\.id)
        if !accepted.isEmpty { giveUp(images: accepted, keeping: kept, host) }
        guard imageChecks.inspectionCount.isMultiple(of: 3) else { return }
        let hasDamage = images.held(by: hosts[host].id).contains { id in
            hosts[host].images.corrupted.contains(id) && isSimulatedImage(id)
                && images[id].map { !isIntact($0, id, on: [host]) } == true
        }
        if hasDamage || report.damagedCount > 0 { step(host, .verifyImages) }
    }

    private mutating func giveUp(images: [String], keeping kept: [String], _ host: Int) {
        for case .service(let message) in operations(after: .giveUpImages(images), host)
        where message.command(to: Images.self) == .remove && kept.contains(message.key) {
            failImages("\(hosts[host].id) gives up \(message.key), which a member may still have")
        }
    }

    private mutating func acceptLoss(ofImage id: String) {
        guard imageChecks.givenUp.insert(id).inserted else { return }
        for number in imageChecks.clients {
            guard case .images(var client) = clients[number] else { continue }
            client.lostImages.append(id)
            clients[number] = .images(client)
        }
    }

    /// True if the healthy majority has no good copy of the image, and only members outside it may have
    /// one. The node must list the image in its report, unless it still waits for their answers.
    func isOutOfReach(_ id: String, for host: Int) -> Bool {
        let core = memberHosts(of: host).filter { environment.hosts[$0].isCore }
        guard let image = nodes[host].base.state.images[id],
            hosts.contains(where: { $0.hasLost(id) }),
            !isIntact(image, id, on: core)
        else { return false }
        let coreIDs = core.map { hosts[$0].id }
        let members = nodes[host].members + nodes[host].learners
        let outsiders = nodes[host].connectedMembers.filter {
            members.contains($0) && !coreIDs.contains($0)
        }
        return !outsiders.isEmpty
            || nodes[host].imageReport(limit: .max / 2).items.contains {
                $0.id == id && !$0.possibleHolders.isEmpty
                    && !$0.possibleHolders.contains(where: coreIDs.contains)
            }
    }
}
