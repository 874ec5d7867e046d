import Console
import LiveNet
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
        receiver of its room once, and in one order. Members are spread over the URLs. New rooms
        are made for each run.

          --url URL        a node; give all nodes
          --senders N      members that send (default 4)
          --receivers N    members that only receive (default 30)
          --rooms N        rooms among which members are spread (default 1)
          --seconds S      length of the measurement (default 10)
          --warmup S       time before it that does not count (default 1)
          --rate R|max     messages a second of all senders together (default max). With a rate,
                           latency counts from when a message was due
          --inflight K     unacknowledged messages of one sender (default 16)
          --size BYTES     content of a message, 40 to 5000 (default 200)
          --reconnect      lost members go on with the next URL: senders repeat what was not
                           acknowledged, receivers ask for what they missed
          --members        check at the end who is in each room: as each member was told, and as
                           each node answers one more that joins
          --leavers N      receivers that leave before that, every other one without a word
          --deflate        offer permessage-deflate, and compress if the node agrees
          --json           nothing but the JSON line on the standard output

        SIGINT ends the measurement early, and what was sent until then is judged.
        Progress goes to the standard error, the last line of the output is JSON.
        Exit codes: 0 all well; 1 loss, doubles, disorder, refusals, or no connection;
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
            throw UsageError("--rate takes a number from 1 or max, not \(text)")
        }
        return rate
    }

    func validate() throws(UsageError) {
        guard leavers == 0 || checksMembers && leavers < receivers else {
            throw UsageError("--leavers goes with --members and more receivers than that")
        }
    }
}
