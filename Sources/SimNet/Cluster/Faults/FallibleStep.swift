/// A rare step that a run may let fail on purpose, as FoundationDB's `BUGGIFY` does. The driver
/// injects the failures, so the machines have no hooks.
enum FallibleStep: String, NamedChoice {
    /// The write of a piece stops halfway, or its sync fails.
    case imageWrite = "image-write"
    /// An intact file cannot be read.
    case imageRead = "image-read"
    /// A file does not get its readable name.
    case imageName = "image-name"
    /// An operation on an image file takes seconds.
    case imageStall = "image-stall"
    /// A bit of a complete image flips, or its file is cut short.
    case imageRot = "image-rot"
    /// Files of complete images disappear, while the node runs or is down.
    case imageLoss = "image-loss"
    /// Images are damaged on all nodes but one.
    case imageLastCopy = "image-last-copy"
    /// An image is damaged on all nodes.
    case imageDestroyed = "image-destroyed"
    /// A node starts without its image volume, or loses it. It returns, or the disk is new.
    case imageUnmounted = "image-unmounted"
    /// A node is pointed at another cluster's image directory for a while.
    case imageForeign = "image-foreign"
    /// A node's image directory is copied over another's.
    case imageCopied = "image-copied"
    /// The process stops during a write of the log, usually one with many operations.
    case logWrite = "log-write"
    /// The process stops while it saves a snapshot.
    case snapshotSave = "snapshot-save"
    /// The process stops while it removes old segments and snapshots.
    case compaction
    /// The link or one of its ends fails during the transfer of a snapshot.
    case snapshotTransfer = "snapshot-transfer"
    /// The process stops while it formats or recovers its directory.
    case recovery
    /// The process stops while it writes the index of its packs.
    case indexWrite = "index-write"
    /// A process stops just after some node has taken a path that is rare in this run.
    case rarePath = "rare-path"
    /// Another member goes down or falls silent while a node handles an operator's command.
    case operatorCommand = "operator-command"
    /// The packs are damaged again while the node repairs them.
    case repair
    /// A link breaks while one of its ends reads blocks for the other.
    case blockRequest = "block-request"
    /// A node is cut off as it takes a rare path, or as it appends a new membership or version.
    case isolation

    var name: String { rawValue }
}

extension Mark: NamedChoice {
    var name: String { "\(self)" }
}

/// Decides when fallible steps fail.
struct StepFailures: Sendable {
    var prng: Prng
    let timeoutDivisor: Int64
    /// No running process is stopped before this time, so that the cluster also gets work done.
    var quietUntil: Int64 = 0
    /// The failure that follows the current event, and the host that it strikes.
    var aimed: (step: FallibleStep, host: Int)?

    fileprivate mutating func drawLoss() -> Loss { prng.chance(1, in: 2) ? .power : .nothing }

    fileprivate mutating func drawDowntime() -> Interval {
        .milliseconds(Int64(prng.int(in: 10..<600)) / timeoutDivisor)
    }
}

extension World {
    /// Decides whether a step fails now, with a chance out of 65,536.
    mutating func fails(_ step: FallibleStep, chance: UInt64 = 32_768, _ host: Int) -> Bool {
        guard options.failingSteps.contains(step), phase == .chaos,
            stepFailures.prng.chance(chance, in: 65_536)
        else { return false }
        statistics.count(.stepFailed)
        note { "\($0.simNodes[host].id): \(step.name) fails" }
        return true
    }

    /// Like `fails`, but leaves a few seconds between two failures.
    private mutating func failsAfterPause(_ step: FallibleStep, chance: UInt64, _ host: Int) -> Bool
    {
        guard now >= stepFailures.quietUntil, fails(step, chance: chance, host) else {
            return false
        }
        let pause = stepFailures.prng.interval(from: .seconds(1), to: .seconds(10))
        stepFailures.quietUntil = now + pause.nanoseconds / options.load.pace
        return true
    }

    /// Sometimes stops a process in the middle of its file operations; true if it did.
    mutating func stops(_ host: Int, during step: FallibleStep, chance: UInt64 = 32_768) -> Bool {
        guard failsAfterPause(step, chance: chance, host) else { return false }
        stopProcess(host)
        return true
    }

    private mutating func stopProcess(_ host: Int) {
        environment.hosts[host].downtime = stepFailures.drawDowntime()
        crashAndRestart(host, stepFailures.drawLoss())
    }

    /// Sometimes stops a process during its current background job; true if it did.
    mutating func interruptsBackgroundJob(_ host: Int) -> Bool {
        let writesIndex = simNodes[host].storage.backgroundOperations.contains {
            if case .sync(let name) = $0 {
                PackIndex.fileNames.contains(where: name.hasPrefix)
            } else {
                false
            }
        }
        if writesIndex, stops(host, during: .indexWrite) { return true }
        return stops(
            host, during: simNodes[host].storage.isSavingSnapshot ? .snapshotSave : .compaction)
    }

    /// Sometimes aims a failure at what a node has just done. `strikeAimedFailure` performs it, once
    /// the step's effects are complete.
    mutating func aimFailure(after event: NodeEvent, _ out: Outbox<NodeEffect>, _ host: Int) {
        let marks = out.marks
        let isCommand =
            switch event {
            case .request(_, .service(let message, _)):
                message.service == Members.number && !message.isQuery
            case .transfer, .verifyBlocks, .giveUpBlocks, .verifyImages, .giveUpImages: true
            default: false
            }
        // The marks of a cluster's start are rare too, but every run has them.
        let isRare =
            now > Interval.seconds(3).nanoseconds / options.load.timeoutDivisor
            && marks.contains {
                options.aimedMarks.isEmpty
                    ? statistics.marks[Int($0.rawValue)] <= 2 : options.aimedMarks.contains($0)
            }
        if options.failingSteps.contains(.isolation), !options.ablation.excludes(.partition),
            isRare || changesCluster(out.effects, host),
            failsAfterPause(.isolation, chance: isRare ? 8_192 : 49_152, host)
        {
            // The step's messages are already lost.
            let timeout = options.raft.electionUpper
            isCalm = false
            environment.isolate(
                host, for: stepFailures.prng.interval(from: timeout / 2, to: timeout * 2))
        } else if isCommand, simNodes.count > 1,
            failsAfterPause(.operatorCommand, chance: 32_768, host)
        {
            let other = (host + stepFailures.prng.int(in: 1..<simNodes.count)) % simNodes.count
            stepFailures.aimed = (.operatorCommand, other)
        } else if isRare, failsAfterPause(.rarePath, chance: 32_768, host) {
            let any = stepFailures.prng.int(in: simNodes.indices)
            stepFailures.aimed = (.rarePath, stepFailures.prng.pick([host, any]))
        } else if marks.contains(.blockRepaired), failsAfterPause(.repair, chance: 32_768, host) {
            stepFailures.aimed = (.repair, host)
        }
    }

    /// True if a leader appends an entry that changes the members or the version of a running cluster.
    private func changesCluster(_ effects: [NodeEffect], _ host: Int) -> Bool {
        for case .persist(let write, _) in effects
        where write.entries.contains(where: { $0.kind == .membership || $0.kind == .clusterVersion }
        ) {
            return nodes[host].base.raft.role == .leader && isBootstrapped
        }
        return false
    }

    mutating func strikeAimedFailure() {
        guard let (step, host) = exchange(&stepFailures.aimed, with: nil),
            environment.hosts[host].status == .up, verdict == nil
        else { return }
        guard step != .repair else {
            return damagePacks(host, stepFailures.prng.pick([.flip, .truncate, .delete]))
        }
        if step == .operatorCommand, !options.ablation.excludes(.partition),
            stepFailures.prng.chance(1, in: 2)
        {
            isCalm = false
            return environment.isolate(host, for: options.raft.electionUpper * 2)
        }
        environment.hosts[host].downtime =
            stepFailures.drawDowntime() * stepFailures.prng.pick([1, 8])
        crashAndRestart(host, stepFailures.drawLoss())
    }

    /// An ordinary write has three operations. A vote, a split batch, fill or a new segment adds some.
    mutating func interruptsLogWrite(_ host: Int) -> Bool {
        let isRare = simNodes[host].storage.logOperations.count > 3
        return stops(host, during: .logWrite, chance: isRare ? 16_384 : 512)
    }

    /// Sometimes crashes a starting process during these operations; true if it did.
    mutating func interruptsStart(_ host: Int, during operations: [FileOperation]) -> Bool {
        guard fails(.recovery, host) else { return false }
        environment.interruptStart(
            host, during: operations, stepFailures.drawLoss(),
            downtime: stepFailures.drawDowntime() / 4)
        return true
    }

    /// Sometimes breaks a transfer after a chunk of a snapshot, or a request for blocks, has arrived.
    mutating func interruptTransfer(of message: PeerMessage, _ sender: Int, _ receiver: Int) {
        switch message {
        case .storage(.blockRequest), .storage(.repairRequest):
            guard failsAfterPause(.blockRequest, chance: 32_768, receiver) else { return }
            return closeLink(sender, receiver, detectedWithin: .zero)
        default: break
        }
        guard MessageKind.snapshotChunk.matches(message),
            failsAfterPause(.snapshotTransfer, chance: 16_384, receiver)
        else { return }
        let victim = stepFailures.prng.chance(1, in: 2) ? sender : receiver
        if environment.hosts[victim].status == .up, stepFailures.prng.chance(1, in: 2) {
            return stopProcess(victim)
        }
        closeLink(sender, receiver, detectedWithin: .milliseconds(200))
    }
}
