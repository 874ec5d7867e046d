// Performs the operations on image files, and lets some of them fail.
// Changes `SimNode.images` and the checkers, draws from `stepFailures`, schedules events and steps
// the node. May fail the run.
extension World {
    /// A node requests an operation on the file of an image.
    mutating func submitImageOperation(_ step: ImageFileStep, _ number: UInt64, _ host: Int) {
        if simNodes[host].images.enqueue(step, number) { beginImageOperation(host) }
        guard case .digest = step else { return }
        push(
            .imageFile, at: now + 2 * environment.diskDelay(host), host: host, other: 1,
            epoch: environment.hosts[host].processEpoch)
    }

    private mutating func beginImageOperation(_ host: Int) {
        guard !simNodes[host].images.operations.isEmpty else { return }
        let isSlow = host == 0 && phase == .chaos
        var delay = environment.diskDelay(host)
        // The delay may include a stall, whose multiple would far outlast the faults.
        if isSlow { delay += min(delay * (options.imageDiskFactor - 1), 10_000_000_000) }
        if fails(.imageStall, chance: options.imageFailureChance / 4, host) {
            delay += stepFailures.prng.interval(from: .zero, to: .seconds(8)).nanoseconds
        }
        push(.imageFile, at: now + delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    mutating func onImageDigest(_ host: Int) {
        guard let (number, result) = simNodes[host].images.completeDigest() else { return }
        step(host, .imageFile(number, result))
    }

    /// Completes the operation in progress.
    mutating func onImageFile(_ host: Int) {
        guard let (number, step) = simNodes[host].images.takeOperation() else { return }
        var result = ImageFileResult.failed
        let repair = ImageRepairChecker(
            before: step, on: simNodes[host].images, latest: latestImages)
        if simNodes[host].images.isFull(for: step, at: now) { statistics.count(.diskFull) }
        onClaim(step, host)
        if let kind = step.fallibleStep, simNodes[host].images.marks.isAttached,
            fails(kind, chance: options.imageFailureChance, host)
        {
            simNodes[host].images.interrupt(step, at: now, from: &stepFailures.prng)
            if let id = step.readRange?.id { simNodes[host].images.misread.insert(id) }
        } else {
            result = simNodes[host].images.perform(step, at: now)
        }
        shareImageFiles(of: host)
        checkImageFiles(after: step, repair, host)
        beginImageOperation(host)
        let revealed = damagedImage(revealedBy: step, host)
        simNodes[host].images.recordResult(result, of: step)
        self.step(host, .imageFile(number, result))
        checkImageReports(after: step, revealed: revealed, host)
    }

    /// Applies a crash to the host's image files.
    mutating func crashImageFiles(_ host: Int, _ loss: Loss) {
        let step = simNodes[host].images.operations.first?.step
        let repair = step.flatMap {
            ImageRepairChecker(before: $0, on: simNodes[host].images, latest: latestImages)
        }
        simNodes[host].images.crash(loss, at: now, from: &environment.hosts[host].faultStream)
        // A power failure may undo bytes that were never synced, whatever was in progress.
        if !loss.isPowerLoss || simNodes[host].images.isShared {
            report(repair?.check(simNodes[host].images, of: simNodes[host].id))
        }
        shareImageFiles(of: host)
        guard !imageClients.isEmpty else { return }
        if fails(.imageLoss, host) { deleteImageFiles(host) }
        misplaceImageVolume(host, chance: 32_768)
    }

    private mutating func shareImageFiles(of host: Int) {
        guard simNodes[host].images.isShared else { return }
        let changed = simNodes[host].images
        for other in simNodes.indices where other != host && simNodes[other].images.isShared {
            simNodes[other].images.mirror(changed)
        }
    }

    // MARK: Damage

    /// Sometimes damages images that all hosts have.
    mutating func damageImages() {
        let intact = fullyReplicatedImages()
        guard let newest = intact.last, phase == .chaos else { return }
        let host = stepFailures.prng.int(in: simNodes.indices)
        let chance = options.imageFailureChance
        if fails(.imageRot, chance: 2 * chance, host) {
            damage(newest, on: [host])
        } else if fails(.imageLoss, chance: chance, host) {
            deleteImageFiles(host)
        } else if fails(.imageDestroyed, host) {
            damage(newest, on: Array(simNodes.indices))
        } else if fails(.imageLastCopy, chance: 65_536, host) {
            for key in intact {
                let spared = stepFailures.prng.int(in: simNodes.indices)
                damage(key, on: simNodes.indices.filter { $0 != spared })
            }
        }
    }

    /// Damages a random file of the host; false if it has none.
    mutating func rotImage(_ host: Int, from prng: inout Prng) -> Bool {
        let files = simNodes[host].images.files.filter { !$0.value.isEmpty }
        guard !files.isEmpty, !options.sharesImages else { return false }
        let (key, bytes) = prng.pick(files)
        simNodes[host].images.damage(
            key, at: prng.int(in: bytes.indices), isHidden: options.disks.hideDamage)
        removalChecker.recordDamage(to: key, at: now)
        return true
    }

    /// If the bytes differ between the hosts, their intact pieces may add up to the image.
    private mutating func damage(_ key: TextKey, on struck: [Int]) {
        let length = max(simNodes[0].images.files[key]?.count ?? 0, 1)
        var offset = stepFailures.prng.int(in: 0..<length)
        for host in struck {
            simNodes[host].images.damage(
                key, at: offset, truncates: stepFailures.prng.chance(1, in: 4),
                isHidden: options.disks.hideDamage)
            if stepFailures.prng.chance(1, in: 2) { offset = stepFailures.prng.int(in: 0..<length) }
        }
        removalChecker.recordDamage(to: key, at: now)
        note { world in "\(key.text) is damaged on \(struck.map { world.simNodes[$0].id })" }
    }

    private mutating func deleteImageFiles(_ host: Int) {
        let isTotal = stepFailures.prng.chance(1, in: 2)
        for key in fullyReplicatedImages() where isTotal || stepFailures.prng.chance(1, in: 2) {
            simNodes[host].images.delete(key)
            removalChecker.recordDamage(to: key, at: now)
        }
    }

    /// The complete images of which all of at least three hosts have a copy that was never damaged.
    func fullyReplicatedImages() -> [TextKey] {
        guard simNodes.count >= 3, !options.sharesImages else { return [] }
        return simNodes[0].images.names.map(\.key).filter { key in
            simNodes.allSatisfy { $0.images.names.contains(key) && !$0.hasLost(key.text) }
        }
    }
}

extension ImageFileStep {

    fileprivate var fallibleStep: FallibleStep? {
        switch self {
        case .write: .imageWrite
        case .read, .readPart, .hash: .imageRead
        case .assignName: .imageName
        case .remove, .list, .probe, .digest, .testWrite, .inspect, .claim: nil
        }
    }
}
