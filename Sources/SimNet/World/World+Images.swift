// Performs the operations on image files, and lets some of them fail.
extension World {
    /// A node requests an operation on the file of an image.
    mutating func submitImageOperation(_ step: ImageFileStep, _ number: UInt64, _ host: Int) {
        hosts[host].images.operations.append((number, step, now))
        if hosts[host].images.operations.count == 1 { beginImageOperation(host) }
    }

    private mutating func beginImageOperation(_ host: Int) {
        guard !hosts[host].images.operations.isEmpty else { return }
        let isSlow = host == 0 && phase == .chaos
        var delay = environment.diskDelay(host) * (isSlow ? options.imageDiskFactor : 1)
        if fails(.imageStall, chance: options.imageFailureChance / 4, host) {
            delay += stepFailures.prng.interval(from: .zero, to: .seconds(8)).nanoseconds
        }
        push(.imageFile, at: now + delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// Completes the operation in progress.
    mutating func onImageFile(_ host: Int) {
        guard !hosts[host].images.operations.isEmpty else { return }
        let (number, step, since) = hosts[host].images.operations.removeFirst()
        var result = ImageFileResult.failed
        if let kind = step.fallibleStep, fails(kind, chance: options.imageFailureChance, host) {
            hosts[host].images.interrupt(step, at: now, from: &stepFailures.prng)
        } else {
            result = hosts[host].images.perform(step, at: now)
            // A node may have given up on a read that took long.
            if now - since < options.limits.imageStallTimeout.nanoseconds / 2 {
                hosts[host].images.markRotAsSeen(by: step)
            }
        }
        if case .write = step, now < hosts[host].images.fullUntil { statistics.count(.diskFull) }
        checkFile(after: step, host)
        beginImageOperation(host)
        self.step(host, .imageFile(number, result))
    }

    /// Applies a crash to the host's image files.
    mutating func crashImageFiles(_ host: Int, _ loss: Loss) {
        hosts[host].images.crash(loss, at: now, from: &environment.hosts[host].faultStream)
        guard !imageChecks.clients.isEmpty, fails(.imageLoss, host) else { return }
        for key in fullyReplicatedImages() where stepFailures.prng.chance(2, in: 3) {
            hosts[host].images.delete(key)
        }
    }

    /// Sometimes flips a bit in one copy of an image.
    mutating func rotImage() {
        guard options.failingSteps.contains(.imageRot) else { return }
        let host = stepFailures.prng.int(in: 0..<hosts.count)
        guard let key = fullyReplicatedImages().last,
            fails(.imageRot, chance: options.imageFailureChance * 2, host)
        else { return }
        hosts[host].images.damage(key, from: &stepFailures.prng)
    }

    /// The complete images of which all of at least three hosts have a copy that was never damaged.
    private func fullyReplicatedImages() -> [TextKey] {
        guard hosts.count >= 3 else { return [] }
        return hosts[0].images.names.map(\.key).filter { key in
            hosts.allSatisfy { $0.images.names.contains(key) && !$0.hasLost(key.text) }
        }
    }
}

extension ImageFileStep {
    /// The real store reports no failure of a removal or a listing.
    fileprivate var fallibleStep: FallibleStep? {
        switch self {
        case .write: .imageWrite
        case .read: .imageRead
        case .assignName: .imageName
        case .remove, .list: nil
        }
    }
}

extension Host {
    /// True if a fault may have destroyed this host's copy of the image.
    func hasLost(_ id: String) -> Bool {
        isWiped || images.corrupted.contains(id) || images.lost.contains(id)
    }
}
