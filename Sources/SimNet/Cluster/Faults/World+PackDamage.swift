// Damage to packs strikes any bytes, and lasts until the node repairs it.
// Changes the host's disk and downtime, the damage recorded in `simNodes`, the checkers and
// `statistics`. May crash the node or fail the run.
extension World {
    mutating func damagePacks(_ host: Int, _ kind: PackDamage) {
        guard phase == .chaos, let packs = simNodes[host].storage.writer?.files.packs,
            !environment.hosts[host].disk.packs.isEmpty
        else { return }
        guard kind != .everywhere else { return destroyBlock(host) }
        guard kind != .elsewhere else { return leaveLastCopy(host) }
        guard kind == .copy || mayDamage(host) else { return }
        statistics.count(.packDamaged)
        note { "\($0.simNodes[host].id)'s packs are damaged: \(kind)" }
        var prng = environment.hosts[host].faultStream.split()
        if kind == .copy || kind == .index {
            environment.hosts[host].downtime = prng.interval(from: .zero, to: .seconds(1))
            crashAndRestart(host, .nothing)
        }
        var disk = environment.hosts[host].disk
        switch kind {
        case .flip, .truncate, .delete:
            let isTotal = kind == .delete && prng.chance(1, in: 2)
            let files = isTotal ? disk.packs : [prng.pick(disk.packs)]
            for file in files { disk.damage(file, kind, &prng) }
            simNodes[host].packs.strike(files: files)
            let before = environment.hosts[host].disk
            let hit = packs.copies.filter { before.holds($0) && !disk.holds($0) }
            recordDamage(to: hit.map(\.name), host)
            // An append that waits for space goes to the file's new end, and so misses its offset.
            if case .append(let file, let bytes)? = simNodes[host].storage.backgroundOperations
                .first,
                let end = before.read(file)?.count, disk.read(file)?.count ?? 0 < end
            {
                let planned = end..<end + bytes.count
                let shifted = packs.copies.filter { $0.file == file && $0.range.overlaps(planned) }
                recordDamage(to: shifted.map(\.name), host)
            }
        case .index:
            let files = PackIndex.fileNames.filter(disk.listing.contains)
            guard !files.isEmpty else { return }
            let struck = prng.chance(1, in: 2) ? files : [prng.pick(files)]
            for file in struck { disk.damage(file, prng.pick([.flip, .truncate, .delete]), &prng) }
            // The crash may already have damaged the log.
            if struck == files { simNodes[host].markDamaged() }
            simNodes[host].packs.strike(files: disk.packs)
            recordDamage(to: checkers.blocks.names(of: simNodes[host].id), host)
        case .copy:
            let used = disk.usedBytes
            disk.fillHoles()
            // The operator copies to a disk that is large enough.
            if options.disks.areSmall { disk.capacity += disk.usedBytes - used }
        case .everywhere, .elsewhere: break
        }
        environment.hosts[host].disk = disk
    }

    mutating func recordDamage(to names: [BlockName], _ host: Int) {
        simNodes[host].packs.strike(names)
        removalChecker.recordPackDamage(at: now)
    }

    /// The driver has found that it cannot read these blocks.
    mutating func onUnreadable(_ names: [BlockName], _ host: Int) {
        for name in names where !simNodes[host].packs.noticed.contains(name) {
            guard simNodes[host].packs.struck.contains(name) else {
                return fail(
                    BlockChecker.name,
                    "\(simNodes[host].id) cannot read the undamaged block \(name)")
            }
            simNodes[host].packs.notice(name)
        }
    }

    /// The node has saved a snapshot before it has the blocks.
    mutating func onFetchingBlocks(_ host: Int) {
        simNodes[host].packs.beginFetching()
        hostCheckers[host].blocks.beganFetching(
            in: nodes[host].base.raft.term, hasVoted: nodes[host].base.raft.vote != nil)
    }

    /// The blocks that no peer could send must be repaired like damaged ones.
    mutating func onBlocksFetched(unavailable: Int, _ host: Int) {
        let lacking = directory(host).absent(nodes[host].base.state.storedBlocks.map(\.name))
        report(
            BlockChecker.checkFetched(lacking: lacking, unavailable: unavailable, simNodes[host].id)
        )
        // Its old snapshot may also name blocks that it has freed for an abandoned transfer.
        let freed = directory(host).absent(checkers.blocks.names(of: simNodes[host].id))
        simNodes[host].packs.endFetching(lacking: lacking, freed: freed)
        onUnreadable(lacking, host)
    }

    /// Forgets the damage that the node has repaired, or no longer depends on.
    mutating func updatePackDamage(_ host: Int) {
        guard !simNodes[host].packs.struck.isEmpty,
            let packs = simNodes[host].storage.writer?.files.packs
        else { return }
        let stored = nodes[host].base.state.storedBlocks.map(\.name)
        let isBusy = !simNodes[host].storage.backgroundJobs.isEmpty
        simNodes[host].packs.update(
            packs, on: environment.hosts[host].disk, stored: stored, isBusy: isBusy)
    }
}

extension Disk {
    fileprivate mutating func damage(_ file: String, _ kind: PackDamage, _ prng: inout Prng) {
        guard kind != .delete, let length = read(file)?.count, length > 0 else {
            perform(.delete(file))
            return perform(.syncDirectory)
        }
        let offset = prng.int(in: 0..<length)
        damage(file) { bytes in
            guard kind == .flip else { return bytes.removeLast(length - offset) }
            // Holes have no bytes that could change.
            let start = bytes[offset...].firstIndex { $0 != 0 } ?? length
            for position in (start..<length).prefix(prng.pick([1, 1, 16, 512]))
            where bytes[position] != 0 {
                bytes[position] ^= 1 << UInt8(prng.int(in: 0..<8))
            }
        }
    }
}
