import ProgramKit

/// The results of a chat load.
struct ChatReport {
    /// The duration of the measurement.
    var seconds = 1.0
    /// Messages acknowledged during the measurement.
    var acknowledged = 0
    /// Messages acknowledged in the whole run.
    var answers = 0
    /// Messages delivered to receivers during the measurement.
    var deliveries = 0
    /// Nanoseconds from sending, or from the scheduled time with `--rate`, to the acknowledgement.
    var ackLatency = Histogram()
    /// Nanoseconds from the same start to the delivery.
    var deliveryLatency = Histogram()
    /// Acknowledged messages that were not delivered, summed over all receivers.
    var lost = 0
    /// Messages that were delivered twice, or that have two sequence numbers.
    var duplicates = 0
    /// Messages delivered out of order, and sequence numbers that conflict or were skipped.
    var orderViolations = 0
    /// Messages rejected with a permanent error.
    var rejected = 0
    /// Messages resent with the same client message ID.
    var retried = 0
    /// Messages still without a reply at the end.
    var unanswered = 0
    /// Messages that could not be parsed.
    var unreadable = 0
    /// Wrong member lists, plus members that received inconsistent join or leave events.
    var memberFaults = 0
    /// Member lists checked: one per member, and one per node and room.
    var listsCompared = 0
    /// Join and leave events that members received.
    var memberEvents = 0
    var disconnects = 0
    var reconnects = 0
    /// The longest time without an acknowledgement during the measurement, in nanoseconds.
    var longestGap: Int64 = 0
    /// When that gap began, relative to the start of the measurement.
    var longestGapAt: Int64 = 0
    /// This process's CPU time during the measurement, in seconds.
    var cpu: Double = 0

    func passed(_ options: ChatOptions) -> Bool {
        lost + duplicates + orderViolations + rejected + unreadable + unanswered + memberFaults == 0
            && (options.reconnects || disconnects == 0) && ackLatency.count > 0
    }

    func printTable() {
        Output.line(
            """
            acknowledged   \(fixed(Double(acknowledged) / seconds, 0)) messages/s
            delivered      \(fixed(Double(deliveries) / seconds, 0)) messages/s
            ack latency    \(ackLatency.summary)
            delivery       \(deliveryLatency.summary)
            lost           \(lost)
            duplicates     \(duplicates)
            out of order   \(orderViolations)
            refused        \(rejected), unanswered \(unanswered), unreadable \(unreadable)
            membership     \(memberFaults) wrong, of \(listsCompared) lists and \(memberEvents) events
            connections    \(disconnects) lost, \(reconnects) restored, \(retried) messages resent
            longest gap    \(milliseconds(longestGap)) ms without an acknowledgement
            client CPU     \(fixed(cpu / seconds * 100, 0))% of one core
            """)
    }

    func json(_ options: ChatOptions, _ passed: Bool) -> JSONFields {
        [
            "ok": passed, "urls": options.urls.map { "\($0)" },
            "senders": options.senders, "receivers": options.receivers,
            "rooms": options.rooms, "seconds": options.seconds, "size": options.size,
            "inflight": options.inflight, "rate": options.rate ?? 0,
            "answers": answers, "acknowledged": acknowledged, "deliveries": deliveries,
            "acknowledged_per_s": JSONLiteral(Double(acknowledged) / seconds, decimals: 1),
            "deliveries_per_s": JSONLiteral(Double(deliveries) / seconds, decimals: 1),
            "ack_ms": ackLatency.json(), "delivery_ms": deliveryLatency.json(),
            "lost": lost, "duplicates": duplicates, "order_violations": orderViolations,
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
