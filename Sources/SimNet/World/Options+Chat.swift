// The clients and limits that are particular to chat.
extension Options {
    mutating func drawChat(from prng: inout Prng) {
        load.hasErraticChat = prng.chance(2, in: 3)
        if prng.chance(1, in: 2) { limits.historyBatch = prng.int(in: 1..<12) }
        if prng.chance(1, in: 3) { limits.historyPerTick = prng.int(in: 2..<40) }
        if prng.chance(1, in: 3) { state.outboxItems = prng.int(in: 4..<40) }
        load.hasChatUpdates = prng.chance(2, in: 3)
    }

    /// The options of the erratic chat client; nil if the run has none.
    var erraticChat: ChatClient.ErraticOptions? {
        guard load.hasErraticChat else { return nil }
        return .init(hasToken: load.tokens, speaksJSON: bytes, usesUpdates: load.hasChatUpdates)
    }
}
