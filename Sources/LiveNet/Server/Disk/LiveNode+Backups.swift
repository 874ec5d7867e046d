import Glibc
import LiveLoop
import LiveRoutes
import Protocols

// The node's side of `GET /backup`, and the time of the last complete backup.
// Changes `encodingBackups` and `lastBackupTime`, starts threads, and writes the file
// `last-backup`.
extension LiveNode {
    /// Each has a thread, and a copy of the state.
    private static let maxEncodingBackups = 4

    var admitsBackup: Bool { storage.admitsBackup && encodingBackups < Self.maxEncodingBackups }

    /// Captures what the node has applied.
    func backup(then completion: @escaping (BackupWriter) -> Void) {
        let storage = storage
        let log = log
        encodingBackups += 1
        finish(withNode { storage.backup(of: $0, log: log) }) { [unowned self] writer in
            encodingBackups -= 1
            completion(writer)
        }
    }

    /// Encoding a large state takes a thread of its own.
    private func finish(_ plan: BackupPlan, then completion: @escaping (BackupWriter) -> Void) {
        let call = BackgroundCall("backup") {
            var plan = plan
            let writer = plan.finish()
            return (plan, writer)
        }
        func poll() {
            guard let (plan, writer) = call.result else { return soon(poll) }
            if let writer { return completion(writer) }
            guard let name = plan.source.awaitedBlock else {
                preconditionFailure("a backup pauses only for a repair")
            }
            awaitRepair(of: name) { [unowned self] copy in
                var plan = plan
                plan.source.resume(with: copy)
                finish(plan, then: completion)
            }
        }
        poll()
    }

    /// Reads a block that a backup has found damaged, once it is repaired; nil if that takes too long.
    func awaitRepair(of name: BlockName, then completion: @escaping (DataBlock?) -> Void) {
        let deadline = loop.now + BackupSource.repairTimeout
        func poll() {
            readBlocks([name]) { [unowned self] found in
                if found.isEmpty, loop.now < deadline {
                    soon(poll)
                } else {
                    completion(found.first)
                }
            }
        }
        poll()
    }

    private func soon(_ work: @escaping () -> Void) {
        let timer = Timer(loop: loop)
        timer.start(milliseconds: 20) {
            timer.close()
            work()
        }
    }

    /// An empty file, whose modification time keeps `lastBackupTime` across restarts.
    private var lastBackupPath: String { settings.dataDirectory + "/last-backup" }

    /// In seconds since 1970; 0 if no backup was confirmed to this node.
    func readLastBackupTime() -> Int {
        var status = stat()
        return stat(lastBackupPath, &status) == 0 ? max(status.st_mtim.tv_sec, 0) : 0
    }

    /// Only the client knows whether a backup has all images and was stored.
    func confirmBackup() -> HTTPResponse {
        let time = Int(loop.wallTime.milliseconds / 1_000)
        if exchange(&lastBackupTime, with: time) != time {
            _ = BackgroundCall("backup") { [lastBackupPath] in
                let file = Glibc.open(
                    lastBackupPath, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o640)
                if file >= 0 { Glibc.close(file) }
            }
        }
        return NodeRoutes.confirmed.response(())
    }
}
