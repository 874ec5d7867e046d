/// A client that applies the edits and deletions that it receives, and rejoins with its revision,
/// holds the same messages as the room.
///
/// The checker keeps each client's copy as a library would, and compares it with every page of
/// history that the client reads. When faults have stopped, such a client must catch up with the
/// newest page.
package struct ConversationChecker: Checker {
    package static let name = "conversation"
    /// How many messages and revisions were compared.
    package private(set) var exercised = 0

    private struct Key: Hashable {
        let client: ClientID
        let room: UniqueID
    }

    private struct Copy: Sendable {
        var bySequence: [UInt64: ChatMessage] = [:]
        /// The client has been told all changes up to this one.
        var revision: UInt64 = 0
    }

    private var copies: [Key: Copy] = [:]

    package init() {}

    package mutating func observed(
        _ client: ClientID, _ observation: Observation
    ) throws(Violation) {
        switch observation {
        case .received(let room, let message):
            try store(message, Key(client: client, room: room))
        case .followed(let room, let update): try apply(update, Key(client: client, room: room))
        default: break
        }
    }

    /// A message never returns to an earlier state.
    private mutating func store(_ message: ChatMessage, _ key: Key) throws(Violation) {
        guard let held = copies[key]?.bySequence.updateValue(message, forKey: message.sequence)
        else { return }
        try require(
            held == message || held.revision < message.revision || message.isLost, key,
            "gets \(message) after \(held)")
    }

    private mutating func apply(_ update: RoomUpdate, _ key: Key) throws(Violation) {
        let known = copies[key]?.revision ?? 0
        switch update {
        case .resumed(let requested, let revision):
            try require(
                requested ?? revision == revision, key,
                "resumes after revision \(revision) instead of \(requested ?? 0)")
            copies[key, default: Copy()].revision = revision
        case .changed(let message):
            try require(message.revision > known, key, "gets \(message) after revision \(known)")
            copies[key]?.revision = message.revision
            if copies[key]?.bySequence[message.sequence] != nil { try store(message, key) }
        case .page(let page):
            // Giving a message up is no revision, so a client keeps its copy. `ModelChecker` knows
            // which messages are lost.
            for message in page.messages where message.revision <= known && !message.isLost {
                guard let held = copies[key]?.bySequence[message.sequence] else { continue }
                try require(
                    held == message, key,
                    "holds \(held) at revision \(known), but the history has \(message)")
            }
        }
    }

    private mutating func require(
        _ condition: Bool, _ key: Key, _ what: @autoclosure () -> String
    ) throws(Violation) {
        exercised += 1
        try Self.require(condition, "in room \(key.room), client \(key.client.rawValue) \(what())")
    }
}
