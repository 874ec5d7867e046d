// The requests, responses and errors that a soak does not have to produce.
extension MessageCounts {
    /// Why no run produces this kind of message; nil if some run must.
    ///
    /// `group` is `inputs`, `requests`, `responses` or `errors`.
    package static func exemption(of name: String, in group: String, isFederated: Bool) -> String? {
        exemptions.first {
            $0.group == group && $0.names.contains(name)
                && !(isFederated && $0.reason == oneCluster)
        }?.reason
    }

    private static let oneCluster = "needs several clusters"

    package static let exemptions: [(group: String, names: [String], reason: String)] = [
        ("inputs", ["called"], oneCluster),
        ("requests", ["chat.call"], oneCluster),
        ("responses", ["chat.answer"], oneCluster),
        ("errors", ["deletionFailed", "invalidState"], oneCluster),
        (
            "requests",
            [
                "image.take", "image.add", "image.hold", "image.lose", "image.appoint",
                "image.makeWithin", "image.makeFor", "image.reserve", "member.announce",
            ], "only nodes submit it"
        ),
        (
            "responses",
            [
                "image.added", "image.superseded", "image.otherEpoch", "image.noted",
                "image.appointed",
            ], "answers a command that only nodes submit"
        ),
        ("responses", ["queue.ran", "cache.evicted"], "answers only the leader's own command"),
        (
            "responses", ["queue.tooMany"],
            "needs 10,000 schedules, or 100 clients that wait for one job"
        ),
        (
            "responses", ["queue.notModerator"],
            "needs a narrow token and a source with a wider prefix"
        ),
        ("responses", ["queue.tooFrequent"], "needs several schedules of a caller with a low rate"),
        ("responses", ["cache.sweeping"], "a node refuses the watch instead"),
        ("responses", ["batch.refused"], "nodes reject invalid batches before they are logged"),
        ("responses", ["member.refused"], "needs a full table or a member that replaces itself"),
        ("errors", ["userRevoked"], "is rare outside the access fuzzer"),
        ("responses", ["revocation.full"], "needs 100,000 revocations"),
        (
            "errors", ["alreadyAcknowledged"],
            "needs a client that reuses a number for another request"
        ),
    ]
}
