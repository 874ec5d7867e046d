/// The empty file `boots-<claimed>-<started>`, whose name stores `BootRecord.claimed`.
///
/// A name changes atomically, and needs no space on a full disk. `started` is the last boot that has
/// kept the name up to date. If the identity file has a later one, a program that ignores this file
/// has used the directory, and any boot so far may have requested a session.
struct BootFile: Equatable, Sendable {
    let claimed: Boot
    let started: Boot

    /// An empty file that stands for `BootRecord.isOutdated`.
    static let outdatedName = "outdated-copy"

    var name: String { "boots-\(claimed.rawValue)-\(started.rawValue)" }

    /// Makes this the directory's file, durably.
    func operations(replacing old: BootFile?) -> [FileOperation] {
        [old.map { .rename(from: $0.name, to: name) } ?? .create(name), .syncDirectory]
    }
}

extension BootFile {
    init?(name: String) {
        guard name.hasPrefix("boots-") else { return nil }
        let numbers = name.split(separator: "-").compactMap { UInt64($0) }
        guard numbers.count == 2 else { return nil }
        self.init(claimed: Boot(numbers[0]), started: Boot(numbers[1]))
        guard self.name == name else { return nil }
    }
}

extension RecoveryResult {
    /// Finds the `bootRecord`, and carries the file over to the new boot. That must follow the write of
    /// the identity file, so that `started` never names a boot that another program could use.
    mutating func recoverBootRecord(names: [String]) {
        let previous = Boot(boot.rawValue - 1)
        bootRecord = BootRecord(
            claimed: previous, isOutdated: names.contains(BootFile.outdatedName))
        // There are several if one copy of the directory was copied over another.
        let files = names.sorted().compactMap(BootFile.init(name:))
        guard let kept = files.first else { return }
        if files.count == 1, kept.started == previous { bootRecord.claimed = kept.claimed }
        let next = BootFile(claimed: bootRecord.claimed, started: boot)
        operations += files.dropFirst().map { .delete($0.name) }
        if next != kept { operations += next.operations(replacing: kept) }
        writer.bootFile = next
    }
}

extension LogWriter {
    /// See `StorageRequest.claimBoot`.
    mutating func planClaim() -> StorageJob {
        let next = BootFile(claimed: boot, started: boot)
        defer { bootFile = next }
        return StorageJob(.write, next.operations(replacing: bootFile), then: .result(.bootClaimed))
    }

    /// See `StorageRequest.markOutdated`.
    func planOutdatedMark() -> StorageJob {
        StorageJob(.write, [.create(BootFile.outdatedName), .syncDirectory])
    }
}
