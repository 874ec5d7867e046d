/// The cases of `NodeEvent` and `StorageResult`, for counting.
package enum EventKind: Int, CaseIterable, Sendable {
    case tick
    case peerUp
    case peerDown
    case peer
    case persisted
    case snapshotSaved
    case diskUsage
    case paused
    case connected
    case access
    case request
    case disconnected
    case backlog
    case imageFile
    case called
    case wallClock
    case drain
    case transfer
    case found
    case timeZone
    case entries
    case snapshotWritten
    case segmentClosed
    case blocks
    case compacted
    case bootClaimed
    case verifyBlocks
    case giveUpBlocks
    case job
    case verifyImages
    case giveUpImages
    case adoptImageDirectory

    init(_ event: NodeEvent) {
        self =
            switch event {
            case .tick: .tick
            case .peerUp: .peerUp
            case .peerDown: .peerDown
            case .peer: .peer
            case .persisted: .persisted
            case .snapshotSaved: .snapshotSaved
            case .diskUsage: .diskUsage
            case .paused: .paused
            case .connected: .connected
            case .access: .access
            case .job: .job
            case .request: .request
            case .disconnected: .disconnected
            case .backlog: .backlog
            case .imageFile: .imageFile
            case .called: .called
            case .wallClock: .wallClock
            case .drain: .drain
            case .transfer: .transfer
            case .found: .found
            case .verifyBlocks: .verifyBlocks
            case .giveUpBlocks: .giveUpBlocks
            case .verifyImages: .verifyImages
            case .giveUpImages: .giveUpImages
            case .adoptImageDirectory: .adoptImageDirectory
            case .timeZone: .timeZone
            case .storage(.entries): .entries
            case .storage(.snapshotWritten): .snapshotWritten
            case .storage(.segmentClosed): .segmentClosed
            case .storage(.blocks): .blocks
            case .storage(.compacted): .compacted
            case .storage(.bootClaimed): .bootClaimed
            }
    }
}
