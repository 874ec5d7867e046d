import ProgramKit
import Protocols

/// The options of `parley-bench chat`.
struct ChatOptions: BenchOptions {
    var urls: [WebSocketURL] = []
    var senders = 4
    var receivers = 30
    var rooms = 1
    var seconds = 10
    var warmUp = 1
    /// Messages per second, over all senders. Nil sends as fast as acknowledgements arrive.
    var rate: Int?
    var inflight = 16
    var size = 200
    var reconnects = false
    /// Whether to check the rooms' member lists at the end.
    var checksMembers = false
    /// The number of receivers that leave before that check.
    var leavers = 0
    var compresses = false
    var isJSONOnly = false

    static let usage = """
        Usage: parley-bench chat --url ws://HOST:PORT [--url ...] [options]

        Puts a chat load on nodes and checks it: every acknowledged message must reach every
        receiver in its room exactly once, in the same order. Members are spread over the URLs.
        Each run creates new rooms.

          --url URL        a node's WebSocket URL; repeat for each node
          --senders N      members that send (default 4)
          --receivers N    members that only receive (default 30)
          --rooms N        rooms among which members are spread (default 1)
          --seconds S      length of the measurement (default 10)
          --warmup S       warm-up before the measurement (default 1)
          --rate R|max     messages per second, over all senders (default max). With a rate,
                           latency is measured from a message's scheduled time
          --inflight K     unacknowledged messages per sender (default 16)
          --size BYTES     message size, 40 to 5000 (default 200)
          --reconnect      fail over to the next URL: senders resend what was not
                           acknowledged, and receivers fetch what they missed
          --members        at the end, check each room's member list, as seen by each member
                           and as returned by each node to a new member
          --leavers N      receivers that leave before that check; half just disconnect
          --deflate        offer permessage-deflate, and compress if the node agrees
          --json           print only the JSON line to standard output

        SIGINT ends the measurement early; the messages sent so far are still checked.
        Progress goes to standard error. The last line of the output is JSON.
        Exit codes: 0 success; 1 loss, duplicates, reordering, rejections, or no connection;
        2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .urls("--url", \.urls).required(),
            .number("--senders", \.senders, in: 1...4096),
            .number("--receivers", \.receivers, in: 0...20_000),
            .number("--rooms", \.rooms, in: 1...1000),
            .number("--seconds", \.seconds, in: 1...86_400),
            .number("--warmup", \.warmUp, in: 0...3600),
            .value("--rate", \.rate, parseRate),
            .number("--inflight", \.inflight, in: 1...65_536),
            .number("--size", \.size, in: 40...5000),
            .flag("--reconnect", \.reconnects),
            .flag("--members", \.checksMembers),
            .number("--leavers", \.leavers, in: 0...20_000),
            .flag("--deflate", \.compresses),
            .flag("--json", \.isJSONOnly),
        ]
    }

    private static func parseRate(_ text: String) throws -> Int? {
        if text == "max" { return nil }
        guard let rate = Int(text), (1...10_000_000).contains(rate) else {
            throw UsageError("--rate takes a positive number or max, not \(text)")
        }
        return rate
    }

    func validate() throws(UsageError) {
        guard leavers == 0 || checksMembers && leavers < receivers else {
            throw UsageError("--leavers needs --members, and must be less than --receivers")
        }
    }
}
