// The requests, responses and errors that a soak does not have to produce.
extension MessageCounts {
    /// Why no run produces this kind of message; nil if some run must.
    ///
    /// `group` is `requests`, `responses` or `errors`.
    package static func exemption(of name: String, in group: String, isFederated: Bool) -> String? {
        exemptions.first {
            $0.group == group && $0.names.contains(name)
                && !(isFederated && $0.reason == oneCluster)
        }?.reason
    }

    private static let oneCluster = "needs several clusters"

    package static let exemptions: [(group: String, names: [String], reason: String)] = [
        ("requests", ["chat.call"], oneCluster),
        ("responses", ["chat.answer"], oneCluster),
        ("errors", ["deletionFailed", "invalidState"], oneCluster),
        (
            "responses",
            ["taken", "added", "superseded", "otherEpoch", "noted", "appointed"].map {
                "image.\($0)"
            },
            "answers the commands of nodes"
        ),
        ("responses", ["queue.ran"], "answers only the leader's own command"),
        (
            "responses", ["queue.tooMany"],
            "needs 10,000 schedules, or 100 clients that wait for one job"
        ),
        ("responses", ["batch.refused"], "nodes reject invalid batches before they are logged"),
    ]
}
