/// The answers that scripted clients received, in request order.
public struct Answers: Equatable, Sendable {
    /// The kinds of results that a scenario can expect.
    public enum Question: String, CaseIterable, Sendable {
        /// The values of a key that a client read.
        case reads
        /// The outcomes of a client's writes to a key.
        case writes
        /// The outcomes of a client's messages in a room.
        case says
        /// The messages of a room that a client received.
        case hears
    }

    private struct Answer: Equatable, Sendable {
        var client: Int
        var question: Question
        var about: String
        /// Identifies the client's operation or message, so that `word` can be filled in later.
        var name: String
        var word: String
    }

    /// A read of a key without a value.
    static let nothing = "nothing"
    /// Written, or acknowledged.
    static let done = "done"
    /// Definitely had no effect.
    static let failed = "failed"
    /// Unanswered. It may have taken effect, or may still do so.
    static let unknown = "unknown"
    /// Words that are reserved in expectations, and that a client must not write as values.
    package static let words = [nothing, done, failed, unknown]

    private var answers: [Answer] = []

    package init() {}

    /// A client's results for one key or room.
    package func words(of client: Int, _ question: Question, _ about: String) -> [String] {
        answers.filter { $0.client == client && $0.question == question && $0.about == about }
            .map(\.word)
    }

    /// Records an observation. Returns a line for the trace, or nil if it does not merit one.
    package mutating func record(_ observation: Observation, of client: Int, room: String?)
        -> String?
    {
        switch observation {
        case .invoked(let operation, let request):
            answers.append(
                Answer(
                    client: client, question: request.isQuery ? .reads : .writes,
                    about: request.key, name: "\(operation)", word: Answers.unknown))
            return nil
        case .returned(let operation, let answer):
            let isAccepted = answer?.answer(of: Members.self) == .accepted
            let word = isAccepted ? Answers.done : answer.map { Answers.word(for: $0) }
            return finish(client, "\(operation)", word ?? Answers.failed)
        case .abandoned(let operation): return finish(client, "\(operation)", Answers.unknown)
        case .submitted(_, let name):
            answers.append(
                Answer(
                    client: client, question: .says, about: room ?? "?", name: name,
                    word: Answers.unknown))
            return nil
        case .refused, .followed: return nil
        case .acknowledged(_, let name, _, let sequence):
            return finish(client, name, Answers.done).map { "\($0), number \(sequence)" }
        case .joined(_, let first, _, let since):
            return "client\(client) joins \(room ?? "?")"
                + (since.map { " after number \($0)" } ?? " from number \(first) on")
        case .received(_, let message):
            let text = message.content.split(separator: " ").dropFirst().joined(separator: " ")
            answers.append(
                Answer(
                    client: client, question: .hears, about: room ?? "?", name: "", word: text))
            return "client\(client) hears \(room ?? "?"): \(text), number \(message.sequence)"
        case .detached: return "client\(client) loses its connection"
        }
    }

    private mutating func finish(_ client: Int, _ name: String, _ word: String) -> String? {
        let position = answers.lastIndex {
            $0.client == client && $0.name == name && $0.question != .hears
        }
        guard let position else { return nil }
        answers[position].word = word
        let answer = answers[position]
        let what = answer.question == .says ? " \(name)" : ""
        return "client\(client) \(answer.question) \(answer.about)\(what): \(word)"
    }

    /// The word for a register's answer in a scenario's expectations.
    private static func word(for answer: ServiceMessage) -> String {
        switch answer.answer(of: Registers.self) {
        case .value(let content)?:
            content.version == 0
                ? Answers.nothing : String(decoding: content.value, as: UTF8.self)
        case .written?, .removed?: Answers.done
        case .mismatch?, .absent?, .list?, .tooManyKeys?, nil: Answers.failed
        }
    }
}
