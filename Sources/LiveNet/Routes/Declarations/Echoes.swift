import LiveCodecs

/// The responses that a client may send back as a change, although the change does not read all of
/// their members.
///
/// A member that comes alone may be meant as an option, such as `time_limit` in an `extend` or
/// `restricted_until` in a mute. So the request must also resemble the response.
struct Echoes: Sendable {
    private let responses: [Schema.Properties]
    private let mustBeWhole: Bool

    /// `mustBeWhole` is for a change without a body of its own. A purge with `{"count": 1}` is no
    /// echo, and would remove all jobs instead of one.
    init(_ responses: [Schema], mustBeWhole: Bool = false) {
        self.responses = responses.map(\.properties)
        self.mustBeWhole = mustBeWhole
    }

    /// The members of the responses that a request with the `sent` names resembles. `known` are the
    /// fields of the request.
    func names(in sent: [String], known: [String]) -> [String] {
        responses.flatMap { names(of: $0, sent, known) }
    }

    private func names(of response: Schema.Properties, _ sent: [String], _ known: [String])
        -> [String]
    {
        let marks = response.requiredNames.filter { mustBeWhole || !known.contains($0) }
        let found = Set(sent.compactMap { FieldNames.spelling(of: $0, among: marks) })
        let all = response.all.map(\.name) + ["ignored"]
        if mustBeWhole { return found.count == marks.count ? all : [] }
        // Many members of a job or a schedule look like options, so only its ID proves something.
        if marks.contains("id") { return found.contains("id") ? all : [] }
        // So do the members that a response has only sometimes, such as `closed` of a room.
        return found.isEmpty ? [] : found.count == marks.count ? all : marks + ["ignored"]
    }
}
