import LiveCodecs
import LiveLoop
import LiveRoutes
import ProgramKit
import Protocols

// What loads need to act as clients: send a request, parse a chat reply, await a condition.

extension WebSocketClient {
    func send(_ request: ClientRequest) {
        var text: [UInt8] = []
        text.reserveCapacity(512)
        ChatJSON.encode(request, into: &text)
        send(text: text)
    }
}

extension JSONReader {
    /// Parses a chat reply. Returns nil for any other message.
    func chat(_ text: [UInt8]) -> ChatReply? {
        guard case .chat(let reply)? = try? ChatJSON.message(parsing: text, with: self) else {
            return nil
        }
        return reply
    }
}

extension Loop {
    /// Runs until `condition` holds. Returns false on timeout.
    func run(within seconds: Int, until condition: () -> Bool) -> Bool {
        let ticker = Timer(loop: self)
        ticker.start(milliseconds: 100, repeating: 100) {}
        defer { ticker.close() }
        let limit = monotonicNanoseconds() + Int64(seconds) * 1_000_000_000
        while !condition() {
            guard monotonicNanoseconds() < limit else { return false }
            runOnce()
        }
        return true
    }
}
