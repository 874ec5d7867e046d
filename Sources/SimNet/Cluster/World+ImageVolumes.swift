// The operator's mistakes with image directories. A node must claim no directory but its own.
//
// `Host.images` remains the host's volume while something else is at its path. So the other checks
// still count its files as copies, which nobody may give up.
extension World {
    // MARK: Mistakes

    /// Sometimes puts an empty mount point, or another cluster's directory, in the place of a volume.
    mutating func misplaceImageVolume(_ host: Int, chance: UInt64) {
        let node = nodes[host]
        guard hosts[host].images.marks.standIn == nil, node.imageDirectory == .own,
            let cluster = node.cluster
        else { return }
        var contents = ImageDirectoryContents()
        var mark = DirectoryMark(cluster: cluster, node: hosts[host].id, boot: Boot(0))
        if fails(.imageUnmounted, chance: chance, host) {
            // The node may have used the mount point before it got the volume.
            if stepFailures.prng.chance(1, in: 2) { contents.marks = [mark] }
        } else if fails(.imageForeign, chance: chance, host) {
            contents.images = ["of-another-cluster"]
            mark = DirectoryMark(
                cluster: ClusterID(~cluster.rawValue), node: mark.node, boot: hosts[host].boot)
            // The other cluster may run a release that leaves no marks.
            contents.hasUnnamedUsers =
                node.state.clusterVersion.supports(.directoryMarks)
                && stepFailures.prng.chance(1, in: 3)
            if !contents.hasUnnamedUsers { contents.marks = [mark] }
        } else {
            return
        }
        let held = node.state.images.held(by: hosts[host].id)
        hosts[host].images.marks.replaceVolume(by: .init(contents: contents, held: held))
    }

    /// Sometimes copies another host's directory over this one. Only the marks are new to it.
    private mutating func copyImageDirectory(to host: Int) {
        guard hosts.count > 1, !options.sharesImages, fails(.imageCopied, chance: 8_192, host)
        else { return }
        let source = (host + stepFailures.prng.int(in: 1..<hosts.count)) % hosts.count
        for var mark in hosts[source].images.marks.all where mark.node == hosts[source].id {
            mark.isLocked = false
            if !hosts[host].images.marks.all.contains(mark) {
                hosts[host].images.marks.all.append(mark)
            }
        }
    }

    // MARK: The operator

    /// Called about once a second.
    mutating func attendToImageVolumes(_ images: Images) {
        for host in hosts.indices where environment.hosts[host].status == .up {
            checkSharers(host)
            copyImageDirectory(to: host)
            let status = nodes[host].imageDirectory
            guard let standIn = hosts[host].images.marks.standIn else {
                // Its disk is new, or has lost files.
                if status == .missing, !hosts[host].images.marks.hasChanged {
                    step(host, .adoptImageDirectory)
                }
                misplaceImageVolume(host, chance: 4_096)
                continue
            }
            if phase != .chaos || stepFailures.prng.chance(1, in: 4) {
                returnImageVolume(host)
            } else if status == .foreign, !standIn.contents.marks.isEmpty {
                step(host, .adoptImageDirectory)
            } else if status == .missing, !standIn.isForeign, isDispensable(host, images) {
                discardImageVolume(host)
            }
        }
    }

    mutating func returnImageVolume(_ host: Int) {
        guard hosts[host].images.marks.standIn != nil else { return }
        note { "\($0.hosts[host].id)'s image volume is back" }
        hosts[host].images.marks.replaceVolume(by: nil)
    }

    private func isDispensable(_ host: Int, _ images: Images) -> Bool {
        let replicated = fullyReplicatedImages()
        return hosts[host].images.files.allSatisfy {
            replicated.contains($0.key) || images[$0.key.text] == nil
        }
    }

    private mutating func discardImageVolume(_ host: Int) {
        note { "\($0.hosts[host].id)'s image disk is new" }
        hosts[host].images.isShared = false
        hosts[host].images.marks.keepStandIn()
        for (key, _) in hosts[host].images.files {
            hosts[host].images.delete(key)
            hosts[host].images.lost.insert(key.text)
            removals.recordDamage(to: key, at: now)
        }
    }

    // MARK: Checks

    /// Call it before the step is performed. An empty stand-in is as good as the volume while the node
    /// should hold nothing.
    mutating func checkClaim(_ step: ImageFileStep, _ host: Int) {
        guard case .claim = step, let standIn = hosts[host].images.marks.standIn,
            !hosts[host].images.marks.hasChanged
        else { return }
        let id = hosts[host].id
        guard !standIn.isForeign else {
            return failImages(
                "\(id) takes another cluster's directory, whose files it then deletes")
        }
        let images = latestImages
        if let held = standIn.held.first(where: { images?[$0]?.holders[id] ?? 0 > 0 }) {
            return failImages("\(id) takes a mount point for its volume, which has \(held)")
        }
        discardImageVolume(host)
    }

    /// Call it once the node has the step's result. A volume that returns whole needs no command.
    mutating func checkInspection(_ step: ImageFileStep, _ host: Int) {
        let disk = hosts[host].images
        guard step == .inspect, disk.marks.hasHadStandIn, disk.marks.standIn == nil, !disk.isShared,
            disk.corrupted.isEmpty, disk.lost.isEmpty, environment.hosts[host].status == .up,
            nodes[host].base.session != nil,
            !disk.operations.contains(where: { if case .claim = $0.step { true } else { false } })
        else { return }
        failImages("\(hosts[host].id) refuses its own volume")
    }

    /// The others would give the image up on that answer.
    mutating func checkLacking(_ id: String, _ host: Int) {
        guard hosts[host].images.marks.standIn != nil else { return }
        failImages("\(hosts[host].id) says that it lacks \(id), but has not got its volume")
    }

    private mutating func checkSharers(_ host: Int) {
        guard options.failingSteps.contains(.imageCopied), !options.sharesImages,
            let other = nodes[host].imageReport(limit: 0).sharers.first
        else { return }
        failImages("\(hosts[host].id) does not count \(other)'s directory as a copy of its own")
    }
}
