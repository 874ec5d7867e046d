/// When the operator next looks at the images, and how often that has happened.
struct ImageInspections: Sendable {
    fileprivate var nextAt: Int64 = 0
    fileprivate var count = 0
}

// The operator who attends to images. An image that faults have destroyed must be listed in the
// node's `ImageReport`, and no other may be given up.
// Keeps `imageInspections`, damages images, steps nodes to verify and give them up, and tells
// `imageChecker` and the clients what is lost. May fail the run.
extension World {
    /// About once a second, compares all files with the log, attends to damage, and causes more.
    mutating func inspectImages() {
        guard now >= imageInspections.nextAt, let images = latestImages else { return }
        imageInspections.nextAt = now + Interval.seconds(1).nanoseconds
        report(imageChecker.checkCopies(of: images, on: simNodes.map(\.imageDisk)))
        imageInspections.count += 1
        for host in simNodes.indices where isHealthy(host) { attendToImages(host) }
        attendToImageVolumes(images)
        damageImages()
    }

    /// The operator verifies a damaged node from time to time, and tries to give up whatever it lists.
    /// The node must refuse that for any image of which a copy is left.
    private mutating func attendToImages(_ host: Int) {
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
                    if members.contains(where: { simNodes[$0].images.misread.contains(item.id) }) {
                        continue
                    }
                    return fail(
                        UploadChecker.name,
                        "\(simNodes[host].id) would give up \(item.id), of which a copy is left")
                }
                acceptLoss(ofImage: item.id)
            }
            accepted.append(item.id)
        }
        let kept = report.items.filter { !$0.possibleHolders.isEmpty }.map(\.id)
        if !accepted.isEmpty { giveUp(images: accepted, keeping: kept, host) }
        guard imageInspections.count.isMultiple(of: 3) else { return }
        let hasDamage = images.held(by: simNodes[host].id).contains { id in
            simNodes[host].images.corrupted.contains(id) && isSimulatedImage(id)
                && images[id].map { !isIntact($0, id, on: [host]) } == true
        }
        if hasDamage || report.damagedCount > 0 { step(host, .verifyImages) }
    }

    private mutating func giveUp(images: [String], keeping kept: [String], _ host: Int) {
        for case .service(let message) in operations(after: .giveUpImages(images), host)
        where message.command(to: Images.self) == .remove && kept.contains(message.key) {
            fail(
                UploadChecker.name,
                "\(simNodes[host].id) gives up \(message.key), which a member may still have")
        }
    }

    private mutating func acceptLoss(ofImage id: String) {
        guard imageChecker.gaveUp(id) else { return }
        for number in imageClients {
            guard case .images(var client) = clients[number] else { continue }
            client.lostImages.append(id)
            clients[number] = .images(client)
        }
    }

}
