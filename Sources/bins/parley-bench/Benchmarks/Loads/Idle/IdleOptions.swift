import Protocols

/// The options of `parley-bench idle`.
struct IdleOptions: BenchOptions {
    var url: WebSocketURL!
    /// The node's process ID, if its memory is to be measured.
    var process: Int?
    var connections = 10_000
    var seconds = 60
    var probes = 500
    /// The number of rooms that the connections are spread over. With 0, they join none.
    var rooms = 0
    var compresses = false

    static let usage = """
        Usage: parley-bench idle --node HOST:PORT [--pid PID] [options]

        Opens many WebSocket connections to one node, keeps them idle, answers pings, and measures
        the memory per connection and whether the node stays responsive: the round-trip time of
        one message at a time, without and with the idle connections.

          --node HOST:PORT   the node's WebSocket port
          --pid PID          the node's process; without it no memory is measured. The kernel's
                             memory is that of both ends when the node is on this machine
          --connections N    idle connections (default 10000); every 20000 use a different
                             loopback address
          --seconds S        how long they are held (default 60; nodes ping after 25)
          --probes K         messages per latency measurement (default 500), spread
                             over that time
          --rooms R          rooms to spread the connections over (default 0: join none)
          --deflate          offer permessage-deflate

        The last line of the output is JSON. Exit codes: 0 success; 1 no connection, or one was
        lost; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .webSocket("--node", \.url).required(),
            .number("--pid", \.process, in: 1...(1 << 30)),
            .number("--connections", \.connections, in: 1...1_000_000),
            .number("--seconds", \.seconds, in: 1...86_400),
            .number("--rooms", \.rooms, in: 0...1000),
            .number("--probes", \.probes, in: 10...100_000),
            .flag("--deflate", \.compresses),
        ]
    }

    /// The source address of a connection, since one address has a limited number of ports. Nil
    /// lets the system choose, which is faster.
    func source(of number: Int) -> String? {
        guard url.host.hasPrefix("127."), number >= 20_000 else { return nil }
        return "127.0.0.\(1 + number / 20_000)"
    }
}
