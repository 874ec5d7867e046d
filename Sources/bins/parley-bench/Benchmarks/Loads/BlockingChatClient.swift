import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// A chat client that sends one request at a time, and runs the loop until the reply arrives.
final class BlockingChatClient: WebSocketClientHandler {
    private let loop: Loop
    private let reader = JSONReader(maximumBytes: 16 << 20)
    private var client: WebSocketClient?
    private var lastReply: ChatReply?
    /// When the last reply arrived, in nanoseconds of the monotonic clock.
    private(set) var repliedAt: Int64 = 0
    private(set) var lastError = "no answer"

    init(_ loop: Loop, _ url: WebSocketURL, compresses: Bool = false) {
        self.loop = loop
        client = WebSocketClient(
            loop: loop, url: url, offersCompression: compresses, handler: self)
    }

    func close() {
        client?.close()
        client = nil
    }

    /// Creates or joins a room, or sends a message and waits for its delivery. Returns nil if the
    /// connection closes or there is no reply within ten seconds.
    func call(_ request: ChatRequest) -> ChatReply? {
        lastReply = nil
        _ = loop.run(within: 10) { client?.isOpen != false }
        client?.send(.chat(request))
        _ = loop.run(within: 10) { client == nil || lastReply != nil }
        return lastReply
    }

    func webSocketOpened(_ client: WebSocketClient) {}

    func webSocket(_ client: WebSocketClient, received text: [UInt8]) {
        let now = monotonicNanoseconds()
        let reply = reader.chat(text)
        switch reply {
        case .roomCreated, .joined, .newMessage: break
        case .createFailed(let error, _), .joinFailed(_, let error, _),
            .messageFailed(_, _, let error, _):
            lastError = "\(error.code)"
        default: return
        }
        lastReply = reply
        repliedAt = now
    }

    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd) {
        lastError = "\(client.url): \(end)"
        self.client = nil
    }
}

extension Loop {
    /// Creates rooms, trying the nodes in turn for up to 30 seconds.
    func createRooms(
        _ count: Int, at urls: [WebSocketURL], compresses: Bool
    ) throws(BenchFailure) -> [UniqueID] {
        let prefix = "bench-\(String(randomNumber(), radix: 16))"
        let deadline = now + .seconds(30)
        var rooms: [UniqueID] = []
        var attempt = 0
        while true {
            let client = BlockingChatClient(
                self, urls[attempt % urls.count], compresses: compresses)
            defer { client.close() }
            while rooms.count < count {
                let name = "\(prefix)-\(rooms.count)-\(attempt)"
                let request = ChatRequest.createRoom(name: name, creator: "bench", description: "")
                guard case .roomCreated(let room, _, _)? = client.call(request) else { break }
                rooms.append(room.id)
            }
            if rooms.count == count { return rooms }
            guard now < deadline else {
                throw BenchFailure("cannot create a room: \(client.lastError)")
            }
            attempt += 1
            runFor(milliseconds: 200)
        }
    }

    func runFor(milliseconds: Int64) {
        var hasElapsed = false
        let timer = Timer(loop: self)
        defer { timer.close() }
        // If it fires just before a poll, only the repetition ends that poll while servers are silent.
        timer.start(milliseconds: milliseconds, repeating: 1) { hasElapsed = true }
        while !hasElapsed { runOnce() }
    }
}
