// Draws from a seed an operator's backups and recovery procedures, mistaken ones included.

extension Plan {
    /// Draws backups, and one procedure of recovery after another.
    static func restores(_ options: Options, seed: UInt64) -> [PlannedFault] {
        let period = options[.backupRestored].milliseconds
        guard period > 0 else { return [] }
        var script = RestoreScript(options, prng: Stream.fault(.backupRestored).prng(~seed))
        let chaos = (options.duration - options.settling).milliseconds
        for start in stride(from: period, to: chaos, by: Int(period)) {
            script.time = .milliseconds(start)
            script.addProcedure(isFirst: start == period)
        }
        return script.faults
    }
}

/// What an operator in a hurry does with two backups.
private struct RestoreScript {
    var time = Interval.zero
    private(set) var faults: [PlannedFault] = []
    private var prng: Prng
    private let all: [Int]
    private let period: Interval
    /// The backup of the last restore.
    private var backup = "monday"

    init(_ options: Options, prng: Prng) {
        self.prng = prng
        all = Array(0..<options.nodes)
        period = options[.backupRestored]
    }

    private var otherBackup: String { backup == "monday" ? "tuesday" : "monday" }

    mutating func addProcedure(isFirst: Bool) {
        // Most restores repeat the last one.
        if prng.chance(1, in: 4) { backup = otherBackup }
        if isFirst { takeBackup(as: backup) }
        if isFirst || prng.chance(1, in: 3) { takeBackup(as: otherBackup) }
        let host = prng.pick(all)
        let others = all.filter { $0 != host }
        switch others.isEmpty ? 0 : prng.int(in: 0..<10) {
        case 0..<3: restore(backup, on: all)
        case 3, 4: repeatRestore(on: host, others)
        case 5, 6: restoreBesideCluster(on: host, others)
        case 7: mixBackups(on: host, others)
        case 8: mixInEmptyDirectory(on: host, others)
        default: continueFromSurvivor(host, others)
        }
    }

    // MARK: Procedures

    /// The others may be down meanwhile, and return one by one.
    private mutating func repeatRestore(on host: Int, _ others: [Int]) {
        for other in others where prng.chance(1, in: 2) {
            add(.crash([other], .nothing, downtime: duration(upTo: period)))
        }
        restore(backup, on: [host])
    }

    private mutating func restoreBesideCluster(on host: Int, _ others: [Int]) {
        let silence = period / 2 + duration(upTo: period)
        if prng.chance(1, in: 2) {
            add(.crash(others, .nothing, downtime: silence))
        } else {
            add(.partition([host], noticed: true, lasting: silence))
        }
        restore(backup, on: [host], founders: [host])
        if prng.chance(1, in: 3) { command(host) }
    }

    private mutating func mixBackups(on host: Int, _ others: [Int]) {
        restore(otherBackup, on: [host])
        restore(backup, on: others)
        wait(upTo: period)
        if prng.chance(1, in: 4) { command(prng.pick(all)) }
        if prng.chance(2, in: 3) { restore(backup, on: [host]) }
    }

    /// That is right only if the empty one is no founder.
    private mutating func mixInEmptyDirectory(on host: Int, _ others: [Int]) {
        add(.recovery(.empty([host], downtime: duration(upTo: period / 4))))
        restore(backup, on: others, founders: prng.chance(1, in: 2) ? others : nil)
        if prng.chance(1, in: 4) { command(prng.pick(others)) }
    }

    /// The others have lost their disks, or only seem to.
    private mutating func continueFromSurvivor(_ host: Int, _ others: [Int]) {
        add(.crash(all, .power, downtime: period * 2))
        if prng.chance(2, in: 3) { add(.recovery(.empty(others, downtime: nil))) }
        add(.recovery(.backUp(host, name: "survivor")))
        restore("survivor", on: [host], founders: [host])
        command(host)
    }

    // MARK: Steps

    private mutating func takeBackup(as name: String) {
        add(.recovery(.backUp(prng.pick(all), name: name)))
        wait(upTo: period / 4)
    }

    /// On all hosts at once, or on one after the other while the rest keep running.
    private mutating func restore(_ name: String, on hosts: [Int], founders: [Int]? = nil) {
        let first = prng.int(in: hosts.indices)
        let groups =
            prng.chance(1, in: 2) ? [hosts] : (hosts[first...] + hosts[..<first]).map { [$0] }
        for group in groups {
            let downtime = duration(upTo: period / 16)
            add(.recovery(.restore(name, on: group, founders: founders, downtime: downtime)))
            wait(upTo: period / 8)
        }
    }

    private mutating func command(_ host: Int) {
        time = time + .milliseconds(period.milliseconds / 16 + 2)
        wait(upTo: period / 8)
        add(.recovery(.create(host)))
    }

    private mutating func add(_ action: FaultAction) {
        faults.append(PlannedFault(at: time, action))
    }

    private mutating func wait(upTo longest: Interval) { time = time + duration(upTo: longest) }

    /// In whole milliseconds, so that plans are easy to read.
    private mutating func duration(upTo longest: Interval) -> Interval {
        .milliseconds(1 + prng.interval(from: .zero, to: longest).milliseconds)
    }
}
