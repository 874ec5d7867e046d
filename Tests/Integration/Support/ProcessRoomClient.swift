import Glibc

/// A client that stays in a room when its node fails: it fails over, requests the messages it
/// missed with `since`, and resends unacknowledged messages with the same `client_message_id`.
///
/// It never blocks; `run` steps many of them together.
final class RoomClient {
    let name: String
    let room: String
    /// The received messages, in order of arrival.
    private(set) var received: [RoomMessage] = []
    /// The acknowledged messages, in the order of their acknowledgements.
    private(set) var acknowledged: [RoomMessage] = []
    /// Messages to send. The content also serves as the `client_message_id`.
    var queue: [String] = []
    /// Errors that the test must report.
    private(set) var faults: [String] = []
    /// The number of successful joins.
    private(set) var joins = 0
    private(set) var socket: ChatSocket?
    private(set) var isJoined = false

    private let nodes: [NodeProcess]
    private var nodeIndex: Int
    private var unacknowledged: [String] = []
    private var reconnectDeadline: Deadline?
    private var responseDeadline: Deadline?
    private let window: Int

    /// At most `window` messages are in flight at a time. `at:` is the index of the first node.
    init(
        _ name: String, _ room: String, nodes: [NodeProcess], at nodeIndex: Int = 0, window: Int = 4
    ) {
        self.name = name
        self.room = room
        self.nodes = nodes
        self.nodeIndex = nodeIndex
        self.window = window
    }

    var node: NodeProcess { nodes[nodeIndex % nodes.count] }
    var lastSequence: Int { received.last?.sequence ?? 0 }
    var isDone: Bool { queue.isEmpty && unacknowledged.isEmpty }

    func leave() {
        socket?.close()
        socket = nil
        isJoined = false
    }

    /// Makes progress without blocking.
    func step() {
        guard let socket else { return connect() }
        socket.pump()
        while !socket.inbox.isEmpty { handle(socket.inbox.removeFirst()) }
        if socket.isClosed || responseDeadline?.hasPassed == true {
            failOver()
        } else if socket.isOpen, responseDeadline == nil {
            var data: [String: Any] = ["room_id": room, "username": name]
            data["since"] = lastSequence
            socket.send("join_room", data)
            responseDeadline = Deadline(seconds: 10)
        } else if isJoined {
            while unacknowledged.count < window, !queue.isEmpty {
                unacknowledged.append(queue.removeFirst())
                sendMessage(unacknowledged[unacknowledged.count - 1])
            }
        }
    }

    private func connect() {
        if let reconnectDeadline, !reconnectDeadline.hasPassed { return }
        reconnectDeadline = nil
        guard let socket = try? ChatSocket(port: node.ports.webSocket) else { return failOver() }
        self.socket = socket
    }

    private func failOver() {
        socket?.socket.close()
        socket = nil
        isJoined = false
        responseDeadline = nil
        nodeIndex += 1
        reconnectDeadline = Deadline(seconds: 0.05)
    }

    private func sendMessage(_ content: String) {
        socket?.send(
            "send_message",
            [
                "room_id": room, "username": name, "content": content,
                "client_message_id": String(content.prefix(64)),
            ])
        responseDeadline = Deadline(seconds: 15)
    }

    private func handle(_ message: WireMessage) {
        switch message.type {
        case "join_room_success":
            isJoined = true
            joins += 1
            responseDeadline = .init(seconds: 3_600)
            if message.data["history_complete"] as? Bool != true {
                faults.append("\(name): the history has a gap after \(lastSequence)")
            }
            for content in unacknowledged { sendMessage(content) }
        case "join_room_error": failOver()
        case "new_message":
            let chatMessage = RoomMessage(message)
            if chatMessage.sequence != lastSequence + 1 {
                faults.append("\(name): \(chatMessage.sequence) came after \(lastSequence)")
            }
            received.append(chatMessage)
        case "message_sent": onAcknowledgement(message)
        case "message_error":
            let code = message.text("error_code")
            guard ["UNAVAILABLE", "OUTCOME_UNKNOWN", "OVERLOADED"].contains(code) else {
                faults.append("\(name): \(message.data)")
                return
            }
            let content = message.text("client_message_id")
            if let pending = unacknowledged.first(where: { $0.hasPrefix(content) }) {
                sendMessage(pending)
            }
        case "member_joined", "member_left": break
        default: faults.append("\(name): unexpected \(message.type) \(message.data)")
        }
    }

    private func onAcknowledgement(_ message: WireMessage) {
        let clientMessageID = message.text("client_message_id")
        guard let index = unacknowledged.firstIndex(where: { $0.prefix(64) == clientMessageID })
        else {
            // A message that was sent twice may be acknowledged twice.
            let earlier = acknowledged.first { $0.content.prefix(64) == clientMessageID }
            if earlier?.sequence != message.number("sequence_number") {
                faults.append("\(name): unexpected acknowledgement: \(message.data)")
            }
            return
        }
        let content = unacknowledged.remove(at: index)
        responseDeadline = unacknowledged.isEmpty ? .init(seconds: 3_600) : Deadline(seconds: 15)
        acknowledged.append(
            RoomMessage(
                sequence: message.number("sequence_number"), id: message.text("message_id"),
                content: content))
    }

    /// Steps members until a condition holds.
    static func run(
        _ clients: [RoomClient], within seconds: Double, until condition: () throws -> Bool
    ) throws {
        let deadline = Deadline(seconds: seconds)
        var entries: [pollfd] = []
        while !(try condition()) {
            guard !deadline.hasPassed else {
                let states = clients.map {
                    "\($0.name): at \($0.node.name), joined \($0.isJoined), heard \($0.lastSequence), "
                        + "acknowledged \($0.acknowledged.count), waiting \($0.unacknowledged.count)"
                }
                throw LiveFailure(
                    "timed out after \(Int(seconds)) s:\n" + states.joined(separator: "\n") + "\n"
                        + (clients.first?.nodes.map(\.logTail).joined(separator: "\n") ?? ""))
            }
            for client in clients { client.step() }
            entries.removeAll(keepingCapacity: true)
            for client in clients {
                if let descriptor = client.socket?.socket.descriptor, descriptor >= 0 {
                    entries.append(pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0))
                }
            }
            poll(&entries, nfds_t(entries.count), 10)
        }
    }
}
