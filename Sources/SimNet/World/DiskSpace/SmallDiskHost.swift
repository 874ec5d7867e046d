/// A node whose files use up a disk of limited capacity. As in `parley-node`, the disk is measured,
/// part of it is preallocated, and all file operations wait while one of them finds no space.
struct SmallDiskHost {
    private struct Job {
        var operations: [FileOperation]
        var completion: NodeEvent?
        var logEnd: LogPosition?
        var snapshot: LogIndex?
    }

    private(set) var node: Node
    private(set) var disk: Disk
    private(set) var isBlocked = false
    var inbox: [NodeEvent] = []
    /// The effects that do not concern the disk.
    var effects: [NodeEffect] = []
    private var writer: LogWriter
    private var logJobs: [Job] = []
    private var backgroundJobs: [Job] = []
    /// Reads, and the messages behind them, which wait for the log's writes.
    private var reads: [NodeEffect] = []
    private var measureAt = Instant.zero
    private var bytesUntilMeasurement = 0

    /// Starts a node on a formatted disk.
    init(_ configuration: NodeConfiguration, _ old: Disk, now: Instant) throws(Violation) {
        var configuration = configuration
        let found = try? DataDirectory.recover(
            names: old.listing, segmentLimit: old.capacity / 3, machine: MachineBoot(1),
            evictsPayloads: true, read: old.read)
        configuration.boot = found?.boot ?? Boot(0)
        guard let found, let node = try? Node(configuration, durable: found.durable, now: now)
        else { throw Violation("recovery", "\(configuration.id) refuses its directory") }
        (self.node, writer, disk) = (node, found.writer, old)
        for operation in found.operations {
            guard disk.hasSpace(for: operation) else {
                throw Violation(DiskSpaceFuzzer.name, "\(configuration.id) has no space to start")
            }
            disk.perform(operation)
        }
        measure(now)
    }

    /// Another program takes all space that is not preallocated, or gives it back.
    mutating func setFilled(_ isFilled: Bool) {
        disk.foreignBytes = isFilled ? disk.foreignBytes + usage.free : 0
    }

    mutating func rotFirstPack(at offset: Int) {
        let name = DataFile.packName(1)
        guard var bytes = disk.read(name) else { return }
        bytes[offset] ^= 1
        for operation in [FileOperation.overwrite(name, bytes), .sync(name)] {
            disk.perform(operation)
        }
    }

    /// A complete snapshot is on its way to the disk, or the files that it replaces are still there.
    var isSaving: Bool { !node.raft.canTakeSnapshot || !backgroundJobs.isEmpty }

    /// Replaces the measurements that the node has not seen yet with a new one.
    mutating func measureBeforeNextEvent() {
        inbox.removeAll { if case .diskUsage = $0 { true } else { false } }
        inbox.insert(.diskUsage(usage), at: 0)
    }

    /// Handles the inbox, writes the log, and performs this many background jobs.
    mutating func run(at now: Instant, backgroundJobs count: Int) throws(Violation) {
        if now >= measureAt { measure(now) }
        for event in exchange(&inbox, with: []) { step(event, now) }
        if node.deadline ?? .distantFuture <= now { step(.tick, now) }
        isBlocked = false
        logJobs = perform(logJobs, count: .max, now)
        guard !isBlocked else { return }
        for effect in exchange(&reads, with: []) { try complete(effect) }
        backgroundJobs = perform(backgroundJobs, count: count, now)
    }

    private mutating func step(_ event: NodeEvent, _ now: Instant) {
        var out = Outbox<NodeEffect>()
        node.step(event, at: now, into: &out)
        for effect in out.effects {
            switch effect {
            case .persist(let write, let token):
                let operations = writer.append([write]) + writer.syncOperations
                logJobs.append(
                    Job(operations: operations, completion: .persisted(token), logEnd: writer.end))
            case .saveSnapshot(let snapshot, let token):
                backgroundJobs.append(
                    Job(
                        operations: writer.finish(snapshot), completion: .snapshotSaved(token),
                        snapshot: snapshot.point.index))
            case .storage(let request): begin(request)
            case .send(_, .raft(let message)) where message.isEvicted || message.isAppend:
                reads.append(effect)
            case .imageFile(let number, _):
                inbox.append(.imageFile(number, .names([], unnamed: [])))
            default: effects.append(effect)
            }
        }
    }

    private mutating func begin(_ request: StorageRequest) {
        switch request {
        case .readEntries: reads.append(.storage(request))
        case .writeSnapshot(let part):
            let result = StorageResult.snapshotWritten(part.source, bytes: part.size)
            backgroundJobs.append(Job(operations: writer.write(part), completion: .storage(result)))
        case .replaceFirstChunk(let chunk): writer.replaceFirstChunk(with: chunk)
        case .discardSnapshot(let source):
            backgroundJobs.append(Job(operations: writer.discard(source)))
        case .closeSegment: inbox.append(.storage(.segmentClosed(highest: writer.closeSegment())))
        case .compact(let index, let kept):
            let deletions = writer.compact(through: index, keeping: kept)
            backgroundJobs.append(Job(operations: deletions + writer.freeBlocks()))
        case .blocks(let request):
            switch writer.perform(request) {
            case .write(let operations, let result):
                backgroundJobs.append(
                    Job(operations: operations, completion: .storage(.blocks(result))))
            case .read(let read):
                let result = writer.result(of: read.perform(on: DiskFiles(disk: disk)))
                inbox.append(.storage(.blocks(result)))
            }
        }
    }

    private mutating func complete(_ effect: NodeEffect) throws(Violation) {
        let files = DiskFiles(disk: disk)
        do throws(RecoveryError) {
            switch effect {
            case .storage(.readEntries(let entries)):
                let content = try writer.files.read(entries)?.perform(on: files)
                inbox.append(.storage(.entries(content?.entries ?? [])))
            case .send(let peer, .raft(let message)) where message.isEvicted:
                guard let read = writer.files.read(for: message) else { return }
                effects.append(.send(peer, .raft(try read.perform(on: files).filling(message))))
            default: effects.append(effect)
            }
        } catch {
            throw Violation("recovery", "\(node.configuration.id) cannot read its files: \(error)")
        }
    }

    /// Returns the jobs that remain.
    private mutating func perform(_ queued: [Job], count: Int, _ now: Instant) -> [Job] {
        var jobs = queued
        for _ in 0..<min(count, jobs.count) {
            while let operation = jobs[0].operations.first {
                isBlocked = !disk.hasSpace(for: operation)
                guard !isBlocked else { return jobs }
                disk.perform(jobs[0].operations.removeFirst())
                if case .append(_, let bytes) = operation { bytesUntilMeasurement -= bytes.count }
                if operation == .syncDirectory { bytesUntilMeasurement = 0 }
            }
            if bytesUntilMeasurement <= 0 { measure(now) }
            let job = jobs.removeFirst()
            if let end = job.logEnd { writer.synced(through: end) }
            if let index = job.snapshot { writer.saved(index) }
            if let completion = job.completion { inbox.append(completion) }
        }
        return jobs
    }

    private var usage: DiskUsage {
        var usage = DiskUsage(capacity: disk.capacity, free: disk.freeBytes)
        (usage.files, usage.isBlocked) = (disk.usedBytes, isBlocked)
        for name in disk.listing where DataFile(name: name) == .temporary {
            usage.unfinished += disk.read(name)?.count ?? 0
        }
        let target = usage.ballastTarget(snapshotBytes: node.core.nextSnapshotBytes)
        usage.ballast = min(usage.free, target)
        usage.free -= usage.ballast
        return usage
    }

    private mutating func measure(_ now: Instant) {
        let usage = usage
        inbox.append(.diskUsage(usage))
        (measureAt, bytesUntilMeasurement) = (now + .milliseconds(250), usage.measurementBytes)
    }
}
