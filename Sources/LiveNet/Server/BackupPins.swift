/// Postpones the deletion of files for as long as a backup is being read from them.
struct BackupPins {
    /// The files of one backup. They are pinned until the last reference is gone, on any thread.
    private final class Pin: FileSource {
        let names: Set<String>
        let snapshot: LogIndex?
        let reader: DirectoryReader

        init(_ names: [String], _ snapshot: LogIndex?, _ reader: DirectoryReader) {
            self.names = Set(names)
            self.snapshot = snapshot
            self.reader = reader
        }

        func length(of name: String) -> Int? { reader.length(of: name) }
        func read(_ name: String, _ range: Range<Int>) -> [UInt8]? { reader.read(name, range) }
    }

    private struct Reference { weak var pin: Pin? }

    private var references: [Reference] = []
    private var postponed: [String] = []

    var hasPostponed: Bool { !postponed.isEmpty }

    /// False while two backups keep files that the node no longer needs. Each further one could
    /// keep another snapshot and log, until the disk is full.
    var admitsBackup: Bool {
        references.count { $0.pin?.names.isDisjoint(with: postponed) == false } < 2
    }

    /// The index of the oldest snapshot whose blocks a backup needs.
    var oldestSnapshot: LogIndex? { references.compactMap { $0.pin?.snapshot }.min() }

    mutating func pin(_ names: [String], snapshot: LogIndex? = nil, in reader: DirectoryReader)
        -> any FileSource
    {
        let pin = Pin(names, snapshot, reader)
        references.append(Reference(pin: pin))
        return pin
    }

    /// The operations of a compaction, without the deletions that must wait, and with those that
    /// need not wait any longer.
    mutating func postponing(_ compaction: [FileOperation]) -> [FileOperation] {
        let count = references.count
        references.removeAll { $0.pin == nil }
        guard !compaction.isEmpty || references.count < count else { return [] }
        for case .delete(let name) in compaction { postponed.append(name) }
        let pins = references.compactMap(\.pin)
        let free = postponed.filter { name in !pins.contains { $0.names.contains(name) } }
        postponed.removeAll(where: Set(free).contains)
        return free.isEmpty ? [] : free.map { .delete($0) } + [.syncDirectory]
    }
}
