// Shows a node's data directory and its image files to their checkers, and reports what they find.
// Changes the checkers and draws from `stepFailures` and `backupStream`; may fail the run.
// `inspectStorage` also updates the record of pack damage and calls `attendToDamage`.
extension World {
    // MARK: The data directory

    /// Checks a directory whose recovery has just completed.
    mutating func checkRecovery(_ recovered: RecoveryResult, _ host: Int) {
        report(
            hostCheckers[host].directory.checkRecovery(
                recovered, directory(host), isRolledBack: simNodes[host].restoredFrom != nil))
        guard probe == nil, recovered.boot > Boot(1), stepFailures.prng.chance(1, in: 2) else {
            return
        }
        let foreign = environment.hosts[(host + 1) % simNodes.count].disk
        report(
            DirectoryChecker.checkDamageIsNoticed(
                recovered, directory(host), foreign: foreign, &stepFailures.prng))
    }

    mutating func tryPowerFailure(after job: StorageJob, _ host: Int) {
        guard job.kind != .write, probe == nil, !simNodes[host].isDamaged,
            hostCheckers[host].directory.isTrialDue()
        else { return }
        report(
            DirectoryChecker.tryPowerFailure(
                after: job, directory(host), segmentBytes: options.segmentBytes, stepFailures.prng))
    }

    /// Call it with the operations of a log write that has just completed.
    mutating func checkLogTail(after operations: [FileOperation], _ host: Int) {
        // One batch, the sync and the mark.
        guard operations.count == 3, case .write(let file, let offset, let bytes) = operations[0],
            probe == nil, !simNodes[host].isDamaged, case let batch = offset..<offset + bytes.count,
            hostCheckers[host].logTail.isDue(after: batch)
        else { return }
        report(LogTailChecker.check(batch, in: file, directory(host)))
    }

    /// Tells the checkers of a request whose work has begun.
    mutating func checkRequest(_ request: StorageRequest, _ work: [StorageWork], _ host: Int) {
        switch request {
        case .closeSegment:
            for case .deliver(.segmentClosed(let highest)) in work {
                hostCheckers[host].compaction.segmentClosed(
                    simNodes[host].storage.writer?.end.segment, highest: highest)
            }
        case .compact(let index, let kept):
            let newest = nodes[host].base.raft.snapshot?.point.index ?? .zero
            hostCheckers[host].blocks.compacted(keepingFrom: kept.reduce(newest, min))
            let compaction = hostCheckers[host].compaction
            let directory = directory(host)
            report(
                lend(&nodes[host]) {
                    compaction.checkCompaction(through: index, keeping: kept, directory, $0)
                })
        case .blocks(.write(let blocks, _, true)):
            hostCheckers[host].blocks.willRepair(
                blocks.map(\.name), pendingJobs: simNodes[host].storage.backgroundJobs.count)
        default: break
        }
    }

    /// Call it when no background job is left.
    mutating func checkPacksAfterCompaction(_ host: Int) {
        guard options.usesPacks, hostCheckers[host].blocks.isPackCheckDue() else { return }
        let pinned = simNodes[host].backups.map(\.uses)
        report(
            hostCheckers[host].blocks.checkFreed(directory(host), pinned: pinned, checkers.blocks))
    }

    /// The node has got a measurement of its small disk.
    mutating func checkFullIsTrue(_ usage: DiskUsage, _ host: Int) {
        hostCheckers[host].space.measured(
            usage, isOutgrown: mayBeOutgrown(host) && percentNeeded(host) > 100)
        guard nodes[host].base.storage.disk.isFull, !hostCheckers[host].space.excusesFullDisk,
            !options.disks.endFull || phase == .chaos, percentNeeded(host) <= 100
        else { return }
        fail(
            DiskSpaceChecker.name, "\(simNodes[host].id) reports a full disk: \(describeDisk(host))"
        )
    }

    /// Larger disks go on without a learner, which restarts to get its ID. If they are a majority, they
    /// also go on without an absent voter.
    private func mayBeOutgrown(_ host: Int) -> Bool {
        let large = options.disks.largeCount
        return large > options.nodes / 2 || large > 0 && simNodes[host].id.formerDirectory != nil
    }

    /// Inspects the disk and the memory of a node, about once a second.
    mutating func inspectStorage(_ host: Int) {
        guard hostCheckers[host].isInspectionDue(at: now, period: inspectionPeriod) else { return }
        updatePackDamage(host)
        if phase == .settling { hostCheckers[host].chores = LivenessChecker(self).chores(host) }
        inspectTexts(host)
        attendToDamage(host)
    }

    private var inspectionPeriod: Interval { .seconds(options.load.stretch) }

    private mutating func inspectTexts(_ host: Int) {
        guard options.load.archiveBytes + options.load.streamBytes > 0 else { return }
        let id = simNodes[host].id
        let rooms = nodes[host].base.state.rooms
        let (new, violation) = ErasureChecker.drawSample(
            from: rooms, of: id, checkers.blocks, &backupStream)
        report(violation)
        let delay = options.limits.erasureDelay
        guard delay > .zero, delay < options.duration else { return }
        // A purge needs an entry after the closed segment. In an idle cluster, that is the next
        // renewal of a session.
        let awaitsEntry =
            hostCheckers[host].compaction.closed?.highest ?? .zero >= checkers.lastCommitted
        let inspection = ErasureChecker.Inspection(
            now: now, period: inspectionPeriod, delay: delay,
            mayErase: isClusterHealthy && mustServe(host) && hasSpace(host) && !awaitsEntry,
            isSavingSnapshot: nodes[host].base.storage.isTakingSnapshot
                || simNodes[host].storage.isSavingSnapshot,
            upgrades: options.upgrades)
        report(
            hostCheckers[host].erasure.inspect(
                adding: new, inspection, rooms, on: environment.hosts[host].disk, of: id,
                checkers.blocks))
    }

    // MARK: Image files

    /// Checks the files on which an operation has just ended.
    mutating func checkImageFiles(
        after step: ImageFileStep, _ repair: ImageRepairChecker?, _ host: Int
    ) {
        report(repair?.check(simNodes[host].images, of: simNodes[host].id))
        report(imageChecker.checkFile(after: step, simNodes[host].imageDisk, latest: latestImages))
    }

    /// The image that this read shows to be damaged. Call it before the node gets the result.
    mutating func damagedImage(revealedBy step: ImageFileStep, _ host: Int) -> String? {
        guard let (id, range) = step.readRange, simNodes[host].hasLost(id),
            imageChecker.revealsDamage(step, simNodes[host].imageDisk, nodes[host])
        else { return nil }
        hostCheckers[host].verification.revealed(range, of: id, at: now)
        return id
    }

    /// Checks what a node makes of an operation, once it has the result.
    mutating func checkImageReports(after step: ImageFileStep, revealed: String?, _ host: Int) {
        guard environment.hosts[host].status == .up else { return }
        let id = simNodes[host].id
        if simNodes[host].images.hasFailed, probe == nil {
            report(lend(&nodes[host]) { ImageFileChecker.checkFailureIsReported(by: $0, id) })
        }
        if let revealed { report(ImageFileChecker.checkIsReported(revealed, by: nodes[host], id)) }
        if step == .inspect, nodes[host].base.session != nil {
            report(ImageVolumeChecker.checkInspection(of: simNodes[host].images, by: id))
        }
    }

    mutating func checkImageIsRepaired(_ id: String, _ host: Int) {
        report(
            hostCheckers[host].verification.repairReported(
                of: id, nodes[host].base.state.images[id], by: simNodes[host].id,
                simNodes[host].images,
                damagedAt: removalChecker.imageDamagedAt[TextKey(id)], imageChecker))
    }

    /// A client was told that bytes of an image are safe.
    mutating func check(_ confirmation: ImageClient.Confirmation) {
        let members = simNodes.indices.filter { environment.hosts[$0].status == .up }
            .map { nodes[$0].members.count }.filter { $0 > 0 }
        report(
            imageChecker.confirmed(
                confirmation, on: simNodes.map(\.imageDisk),
                members: members.min() ?? simNodes.count))
    }

    /// Checks the images at the end of a run.
    ///
    /// `core` is the healthy majority. If it is empty, for example because an operator has removed all
    /// of its members, the images are on other nodes.
    func checkImages(on core: [Int]) throws(Violation) {
        guard let first = core.first else { return }
        let images = nodes[first].base.state.images
        if options.keysOutlastRun { try ImageFileChecker.checkPostsAreUnique(images) }
        for case .images(let client) in clients {
            try imageChecker.checkUploads(
                of: client, images, on: core.map { simNodes[$0].imageDisk })
        }
    }
}
