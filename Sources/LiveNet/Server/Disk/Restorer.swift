import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// Creates the data directory of a node that bootstraps a new cluster from a backup.
public enum Restorer {
    /// An empty file that exists until a restore is complete.
    package static let markerName = "restore-incomplete"

    static func requireComplete(_ path: String) throws(StartError) {
        guard access("\(path)/\(markerName)", F_OK) == 0 else { return }
        throw StartError(
            "the restore into \(path) has not finished; wait for it, or run parley restore again")
    }

    /// Writes the state into a directory that has at most the packs of its blocks. `images` holds the
    /// IDs of the images whose files exist.
    public static func bootstrap(
        _ node: NodeID, of members: [NodeID], in path: String, with state: ReplicatedState,
        images: Set<String>
    ) throws(StorageError) {
        let loop = Loop()
        defer { loop.shutDown() }
        let opened = try Storage.open(loop: loop, path: path, node: node)
        let storage = opened.storage
        guard opened.isNew else {
            storage.close()
            throw .notEmpty(path: path)
        }
        let new = state.restoredAsNewCluster(by: members, images: images)
        let token = PersistToken(boot: opened.identity.boot, sequence: 1)
        var failure: StorageFailure?
        storage.onFailure = {
            failure = $0
            loop.stop()
        }
        // The log starts after the snapshot, so the snapshot must be durable first.
        storage.onSnapshotSaved = { _ in
            storage.persist(
                LogWrite(hardState: HardState(term: new.applied.term), startAfter: new.applied),
                token)
        }
        storage.onPersisted = { _ in loop.stop() }
        let names = new.storedBlocks.map(\.name)
        storage.perform(.blocks(.use(names, at: new.applied.index, ticket: 0)))
        storage.saveSnapshot(Snapshot(point: new.applied, chunks: new.snapshotChunks()), token)
        loop.run()
        failure = storage.close() ?? failure
        if let failure { throw .failed(failure) }
    }
}
