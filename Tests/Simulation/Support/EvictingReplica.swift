import Protocols

/// A state with one room, which loads blocks for a command as a node does.
struct EvictingReplica {
    var driver: StateDriver
    private let session: SessionID
    private var number: UInt64 = 0
    private(set) var packs: [BlockName: DataBlock] = [:]

    init(version: UInt32 = 15, blockBytes: Int = 300, count: Int = 10_000) {
        var limits = StateLimits()
        (limits.historyBlockBytes, limits.historyCount) = (blockBytes, count)
        var driver = StateDriver(limits: limits)
        driver.setClusterVersion(version)
        session = driver.openNode()
        self.driver = driver
        var create = RoomCommand(.create(description: "", users: nil), by: "ann")
        (create.requester.role, create.origin.id) = (.moderator, roomID(1))
        apply(.room("tea", create))
    }

    var history: History { driver.state.room(roomID(1))?.history ?? History() }
    var messages: [ChatMessage] { history.messages(from: 0, limit: .max) }

    /// Several actions form a batch.
    mutating func run(_ actions: RoomCommand.Action...) {
        let commands = actions.map { action in
            var command = RoomCommand(action, by: "ann")
            command.requester.role = .user
            command.origin.id = UniqueID(high: 5, low: number)
            return ServiceMessage.room(roomID(1).description, command)
        }
        apply(commands.count == 1 ? commands[0] : ServiceMessage(Batch(commands, key: nil)))
    }

    mutating func load(_ references: [BlockReference]) {
        for reference in references {
            guard let block = packs[reference.name] else { continue }
            driver.state.services.chat.rooms.load(block, into: reference)
        }
    }

    private mutating func apply(_ message: ServiceMessage) {
        load(driver.state.blocks(readBy: message))
        number += 1
        driver.run(session, number, .service(message), below: number)
    }

    /// Evicts all blocks but those that have grown since their eviction.
    mutating func evict() {
        var sweep = BlockSweep()
        let found = driver.state.services.chat.rooms.sweep(&sweep, maxBytes: .max) { _, _ in true }
        for item in found.written {
            packs[item.block.name] = item.block
            driver.state.services.chat.rooms.evict(item.reference)
        }
        for reference in found.evictable { driver.state.services.chat.rooms.evict(reference) }
    }

    mutating func restoreFromSnapshot() throws {
        let old = driver.state
        driver.state = try ReplicatedState(snapshotChunks: old.snapshotChunks(), limits: old.limits)
    }

    mutating func loadAll() -> Bool {
        let stored = packs
        return driver.state.services.chat.rooms.loadAll { stored[$0] }
    }
}
