/// The format of `queue.ackMany`, which replaces a bulk's plain acknowledgments for one queue.
enum AckList {
    private static let maxReceipts = 100

    /// Groups the indices of a bulk's requests into operations. Only a list has more than one.
    ///
    /// A list takes the place of its first request, so it still precedes the worker's next receive.
    static func operations(of requests: [Request]) -> [[Int]] {
        var operations: [[Int]] = []
        var open: [String: Int] = [:]
        for (index, request) in requests.enumerated() {
            guard request.plainAck != nil else {
                operations.append([index])
                continue
            }
            if let list = open[request.target], operations[list].count < maxReceipts {
                operations[list].append(index)
            } else {
                open[request.target] = operations.count
                operations.append([index])
            }
        }
        return operations
    }

    /// A list is sent only once, with a key of its own. Each acknowledgment is retried by itself.
    @Loop
    static func request(_ acks: [Request], in slot: Slot) throws -> Request {
        var list = try Request("queue.ackMany", acks[0].plainAck?.queue)
        try list.setBody(["receipts": acks.compactMap(\.plainAck?.receipt)])
        let position = acks.map { $0.key?.position ?? 0 }.min() ?? 0
        list.headers[CallKey.header] = CallKey.text(slot, slot.nextNumber(), position)
        if position == 0 { list.requireClusterVersion() }
        return list
    }

    /// The response that each acknowledgment would have got alone; nil if the body is malformed.
    static func responses(in answer: Parley.Answer, count: Int) -> [Parley.Answer]? {
        guard answer.status == 200 else { return Array(repeating: answer, count: count) }
        let statuses = (answer.json["outcomes"].array ?? []).compactMap {
            ["acknowledged": 200, "stale": 409][$0.string ?? ""]
        }
        guard statuses.count == count else { return nil }
        return statuses.map {
            Parley.Answer(status: $0, headers: answer.headers, node: answer.node)
        }
    }
}
