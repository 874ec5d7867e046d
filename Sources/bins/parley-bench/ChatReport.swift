import Console

/// What a chat load found.
struct ChatReport {
    /// How long the measurement was.
    var seconds = 1.0
    /// Messages acknowledged in the measurement.
    var acknowledged = 0
    /// Messages acknowledged in the whole run.
    var answers = 0
    /// Messages received by receivers in the measurement.
    var deliveries = 0
    /// Nanoseconds from sending, or from when it was due, to the acknowledgement.
    var ackLatency = Histogram()
    /// Nanoseconds from sending, or from when it was due, to a receiver.
    var deliveryLatency = Histogram()
    /// Acknowledged messages that a receiver did not get, for all receivers together.
    var lost = 0
    /// Messages that a receiver got again or that stand twice in the room.
    var duplicates = 0
    /// Messages that came late, or whose number means another message elsewhere.
    var disorder = 0
    /// Messages that were refused for good.
    var rejected = 0
    /// Messages that were sent again under the same name.
    var retried = 0
    /// Messages that have no answer at the end.
    var unanswered = 0
    /// Messages that could not be read.
    var unreadable = 0
    /// Members and nodes that are wrong about who is in a room, and events that came wrongly.
    var memberFaults = 0
    /// Members and answers of nodes whose list was compared.
    var listsCompared = 0
    /// Comings and goings that members heard of.
    var memberEvents = 0
    /// Members that lost their connection.
    var disconnects = 0
    /// Members that came back.
    var reconnects = 0
    /// The longest time without an acknowledgement in the measurement, in nanoseconds.
    var longestGap: Int64 = 0
    /// When it began, from the start of the measurement.
    var longestGapAt: Int64 = 0
    /// Processor time that this program took in the measurement, in seconds.
    var cpu: Double = 0

    /// True when nothing is wrong.
    func isGood(_ options: ChatOptions) -> Bool {
        lost + duplicates + disorder + rejected + unreadable + unanswered + memberFaults == 0
            && (options.reconnects || disconnects == 0) && ackLatency.count > 0
    }

    /// Writes the result for people.
    func printTable() {
        Output.line(
            """
            acknowledged   \(fixed(Double(acknowledged) / seconds, 0)) messages/s
            delivered      \(fixed(Double(deliveries) / seconds, 0)) messages/s
            ack latency    \(ackLatency.text)
            delivery       \(deliveryLatency.text)
            lost           \(lost)
            duplicates     \(duplicates)
            out of order   \(disorder)
            refused        \(rejected), unanswered \(unanswered), unreadable \(unreadable)
            membership     \(memberFaults) wrong, of \(listsCompared) lists and \(memberEvents) events
            connections    \(disconnects) lost, \(reconnects) regained, \(retried) messages repeated
            longest gap    \(milliseconds(longestGap)) ms without an acknowledgement
            own processor  \(fixed(cpu / seconds * 100, 0))% of one core
            """)
    }

    /// The result as one JSON object.
    func json(_ options: ChatOptions, _ isGood: Bool) -> JSONFields {
        [
            "ok": isGood, "urls": options.urls.map { "\($0)" },
            "senders": options.senders, "receivers": options.receivers,
            "rooms": options.rooms, "seconds": options.seconds, "size": options.size,
            "inflight": options.inflight, "rate": options.rate ?? 0,
            "answers": answers, "acknowledged": acknowledged, "deliveries": deliveries,
            "acknowledged_per_s": JSONLiteral(Double(acknowledged) / seconds, decimals: 1),
            "deliveries_per_s": JSONLiteral(Double(deliveries) / seconds, decimals: 1),
            "ack_ms": ackLatency.json(), "delivery_ms": deliveryLatency.json(),
            "lost": lost, "duplicates": duplicates, "order_violations": disorder,
            "rejected": rejected, "unanswered": unanswered, "unreadable": unreadable,
            "member_faults": memberFaults, "member_lists": listsCompared,
            "member_events": memberEvents, "retried": retried,
            "disconnects": disconnects, "reconnects": reconnects,
            "longest_ack_gap_ms": JSONLiteral(milliseconds(longestGap)),
            "longest_ack_gap_at_s": JSONLiteral(Double(longestGapAt) / 1e9),
            "cpu_cores": JSONLiteral(cpu / seconds),
        ]
    }
}
