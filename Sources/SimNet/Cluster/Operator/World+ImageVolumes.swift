// The operator's mistakes with image directories. A node must claim no directory but its own.
//
// `SimNode.images` remains the host's volume while something else is at its path. So the other checks
// still count its files as copies, which nobody may give up.
//
// Changes `SimNode.images` and `removalChecker`, draws from `stepFailures`, and steps nodes. May
// fail the run.
extension World {
    // MARK: Mistakes

    /// Sometimes puts an empty mount point, or another cluster's directory, in the place of a volume.
    mutating func misplaceImageVolume(_ host: Int, chance: UInt64) {
        let node = nodes[host]
        guard simNodes[host].images.marks.standIn == nil, node.imageDirectory == .own,
            let cluster = node.cluster
        else { return }
        var contents = ImageDirectoryContents()
        var mark = DirectoryMark(cluster: cluster, node: simNodes[host].id, boot: Boot(0))
        if fails(.imageUnmounted, chance: chance, host) {
            // The node may have used the mount point before it got the volume.
            if stepFailures.prng.chance(1, in: 2) { contents.marks = [mark] }
        } else if fails(.imageForeign, chance: chance, host) {
            contents.images = ["of-another-cluster"]
            mark = DirectoryMark(
                cluster: ClusterID(~cluster.rawValue), node: mark.node, boot: simNodes[host].boot)
            // The other cluster may run a release that leaves no marks.
            contents.hasUnnamedUsers =
                node.state.clusterVersion.supports(.directoryMarks)
                && stepFailures.prng.chance(1, in: 3)
            if !contents.hasUnnamedUsers { contents.marks = [mark] }
        } else {
            return
        }
        let held = node.state.images.held(by: simNodes[host].id)
        simNodes[host].images.marks.replaceVolume(by: .init(contents: contents, held: held))
    }

    /// Sometimes copies another host's directory over this one. Only the marks are new to it.
    private mutating func copyImageDirectory(to host: Int) {
        guard simNodes.count > 1, !options.sharesImages, fails(.imageCopied, chance: 8_192, host)
        else { return }
        let source = (host + stepFailures.prng.int(in: 1..<simNodes.count)) % simNodes.count
        for var mark in simNodes[source].images.marks.all where mark.node == simNodes[source].id {
            mark.isLocked = false
            if !simNodes[host].images.marks.all.contains(mark) {
                simNodes[host].images.marks.all.append(mark)
            }
        }
    }

    // MARK: The operator

    /// Called about once a second.
    mutating func attendToImageVolumes(_ images: Images) {
        for host in simNodes.indices where environment.hosts[host].status == .up {
            if options.failingSteps.contains(.imageCopied), !options.sharesImages {
                report(ImageVolumeChecker.checkSharesNothing(nodes[host], simNodes[host].id))
            }
            copyImageDirectory(to: host)
            let status = nodes[host].imageDirectory
            guard let standIn = simNodes[host].images.marks.standIn else {
                // Its disk is new, or has lost files.
                if status == .missing, !simNodes[host].images.marks.hasChanged {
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
        guard simNodes[host].images.marks.standIn != nil else { return }
        note { "\($0.simNodes[host].id)'s image volume is back" }
        simNodes[host].images.marks.replaceVolume(by: nil)
    }

    private func isDispensable(_ host: Int, _ images: Images) -> Bool {
        let replicated = fullyReplicatedImages()
        return simNodes[host].images.files.allSatisfy {
            replicated.contains($0.key) || images[$0.key.text] == nil
        }
    }

    private mutating func discardImageVolume(_ host: Int) {
        note { "\($0.simNodes[host].id)'s image disk is new" }
        simNodes[host].images.isShared = false
        simNodes[host].images.marks.keepStandIn()
        for (key, _) in simNodes[host].images.files {
            simNodes[host].images.delete(key)
            simNodes[host].images.lost.insert(key.text)
            removalChecker.recordDamage(to: key, at: now)
        }
    }

    /// Call it before the step is performed. A node that rightly claims an empty stand-in keeps it as
    /// its volume.
    mutating func onClaim(_ step: ImageFileStep, _ host: Int) {
        guard case .claim = step, let standIn = simNodes[host].images.marks.standIn,
            !simNodes[host].images.marks.hasChanged
        else { return }
        if let violation = ImageVolumeChecker.checkClaim(
            of: standIn, by: simNodes[host].id, latest: latestImages)
        {
            return fail(violation)
        }
        discardImageVolume(host)
    }
}
