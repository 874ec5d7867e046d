// `Note` and `NodeConfiguration` are public, so they cannot nest storage's `package` types.

extension Note {
    init(_ note: NodeStorage.Note) {
        switch note {
        case .snapshotTaken(let point, let bytes): self = .snapshotTaken(point, bytes: bytes)
        case .awaitingSnapshot(let index): self = .awaitingSnapshot(entry: index)
        case .entryStalled(let index): self = .entryStalled(index)
        case .fetchingBlocks: self = .fetchingBlocks
        case .blocksFetched(let count): self = .blocksFetched(unavailable: count)
        case .blockDamaged(let name): self = .blockDamaged(name)
        case .blockRepaired(let name): self = .blockRepaired(name)
        case .blockUnrecoverable(let name): self = .blockUnrecoverable(name)
        case .fileDamaged(let name): self = .fileDamaged(name)
        case .filesRepaired: self = .filesRepaired
        }
    }
}

extension StorageConfiguration {
    init(_ node: NodeConfiguration) {
        self.init(id: node.id)
        let limits = node.limits
        electionLower = node.raft.electionLower
        electionUpper = node.raft.electionUpper
        requestTimeout = limits.requestTimeout
        blockIdleTime = limits.blockIdleTime
        erasureDelay = limits.erasureDelay
        stateBytes = min(limits.stateBytes, DiskUsage.maxBytes)
        logTailBytes = limits.logTailBytes
        blockCacheBytes = limits.blockCacheBytes
        historyBlockBytes = node.state.historyBlockBytes
        snapshotLogBytes = limits.snapshotLogBytes
        snapshotPartBytes = limits.snapshotPartBytes
    }
}
