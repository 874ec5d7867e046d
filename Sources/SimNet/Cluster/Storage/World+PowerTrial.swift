// A real crash rarely hits the moment at which a missing sync would show, so that is tried on a copy.
extension World {
    /// It is odd, because a snapshot and a removal usually alternate.
    private static let jobsPerTrial = 3

    /// Cuts the power of a copy of the disk, after a snapshot was saved or files were removed.
    mutating func tryPowerFailure(after job: StorageJob, _ host: Int) {
        guard job.kind != .write, probe == nil, !hosts[host].isDamaged else { return }
        hosts[host].storage.riskyJobCount += 1
        guard hosts[host].storage.riskyJobCount % Self.jobsPerTrial == 1 else { return }
        let id = hosts[host].id
        var disk = environment.hosts[host].disk
        var prng = stepFailures.prng
        _ = disk.crash(.unsynced, from: &prng)
        let found: RecoveryResult?
        do throws(RecoveryError) {
            found = try DataDirectory.recover(
                names: disk.listing, node: id, segmentLimit: options.segmentBytes,
                machine: MachineBoot(environment.hosts[host].powerLosses + 1)
            ) { disk.read($0) }
        } catch {
            return fail("directory", "\(id) could not start after a power failure now: \(error)")
        }
        let snapshot = found?.durable.snapshot
        if case .saved(let saved, _) = job.completion,
            snapshot?.point.index ?? .zero < saved.point.index
        {
            fail("directory", "a power failure would undo the snapshot that \(id) has saved")
        }
        guard !hosts[host].packs.isIncomplete, let packs = found?.writer.files.packs,
            let chunks = snapshot?.chunks,
            let names = BlockManifest.names(inChunks: chunks.count, { chunks[$0] })
        else { return }
        let present = Set(packs.read(names).perform(on: DiskFiles(disk: disk)).blocks.map(\.name))
        for name in names where !present.contains(name) && !hosts[host].packs.struck.contains(name)
        {
            fail(World.blocks, "\(id) would lack the block \(name) after a power failure now")
        }
    }
}
