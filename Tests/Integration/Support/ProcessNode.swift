import Foundation
import Glibc

/// One member of a cluster: its ports, its directory, and its process if it runs.
final class NodeProcess {
    struct Ports {
        let webSocket: UInt16
        let http: UInt16
        let xmlRPC: UInt16
        let tcp: UInt16

        init() {
            let ports = FreePorts.take(4)
            (webSocket, http, xmlRPC, tcp) = (ports[0], ports[1], ports[2], ports[3])
            ResponseLog.addNode(port: http)
        }

        var all: [UInt16] { [webSocket, http, xmlRPC, tcp] }
    }

    let number: Int
    let ports: Ports
    /// A test may change these between two starts.
    var environment: [String: String]
    /// The process's limit of open files; `nil` inherits that of the tests.
    var openFiles: Int?
    private(set) var process: ChildProcess?
    private let log: String
    private var logStart = 0

    init(_ number: Int, in directory: String, ports: Ports = Ports(), peers: String? = nil) {
        self.number = number
        self.ports = ports
        log = "\(directory)/node\(number).log"
        environment = [
            "NODE_ID": "node\(number)", "DATA_DIR": "\(directory)/node\(number)",
            "WEBSOCKET_HOST": "127.0.0.1", "WEBSOCKET_PORT": "\(ports.webSocket)",
            "XMLRPC_HOST": "127.0.0.1", "XMLRPC_PORT": "\(ports.xmlRPC)",
            "BIND": "127.0.0.1:\(ports.tcp)", "PORT": "\(ports.http)",
            // No limit, because tests send requests as fast as they can.
            "RATE_LIMIT": "0",
        ]
        environment["PEERS"] = peers
        // Clusters mix single-threaded and multi-threaded nodes, unless THREADS is set.
        environment["THREADS"] =
            getenv("THREADS").map { String(cString: $0) } ?? (number == 2 ? "1" : "3")
    }

    var name: String { "node\(number)" }
    var dataDirectory: String { environment["DATA_DIR"]! }
    var isRunning: Bool { process.map { !$0.hasExited } ?? false }

    // MARK: The process

    func start() throws {
        precondition(!isRunning)
        logStart = contents(of: log).count
        let node = try program("parley-node")
        if let openFiles {
            process = try ChildProcess(
                "/bin/sh", ["-c", "ulimit -n \(openFiles) && exec \(node)"],
                environment: environment, output: log)
        } else {
            process = try ChildProcess(node, [], environment: environment, output: log)
        }
    }

    /// Starts the node and waits until it is ready.
    func startAndServe() throws {
        try start()
        try waitUntilReady()
    }

    func kill() { process?.kill() }

    /// Sends a signal and waits for the process to exit.
    @discardableResult
    func terminate(_ signal: Int32 = SIGTERM) throws -> ProcessEnd {
        guard let process else { throw LiveFailure("\(name) was never started") }
        process.signal(signal)
        return try waitForExit()
    }

    func waitForExit(within seconds: Double = 30) throws -> ProcessEnd {
        do { return try process!.waitForExit(within: seconds) } catch {
            throw LiveFailure("\(error)\n\(logTail)")
        }
    }

    /// The log since the latest start.
    var output: String {
        String(decoding: contents(of: log).dropFirst(logStart), as: UTF8.self)
    }

    func logged(_ text: String) -> Bool { output.contains(text) }

    /// The error lines since the latest start.
    var errors: [String] {
        output.split(separator: "\n").filter { $0.contains(" ERROR ") }.map(String.init)
    }

    /// The last lines of the log, for the message of a failed test.
    var logTail: String {
        output.split(separator: "\n").suffix(12).map { "  \(name): \($0)" }.joined(separator: "\n")
    }

    // MARK: Status

    /// The response to `GET /cluster`; `nil` if the node does not respond.
    var status: [String: Any]? {
        guard isRunning, let answer = try? HTTPAnswer.get(ports.http, "/cluster", retries: false)
        else {
            return nil
        }
        return answer.status == 200 ? answer.json : nil
    }

    func statusValue(_ name: String) -> Int? { status?[name] as? Int }

    var isLeader: Bool { status?["role"] as? String == "leader" }

    /// Waits until `/ready` succeeds; throws if the process exits first.
    func waitUntilReady(within seconds: Double = 40) throws {
        try eventually("\(name) is ready\n\(logTail)", within: seconds) {
            guard isRunning else {
                throw LiveFailure("\(name) ended: \(process!.end!)\n\(logTail)")
            }
            return (try? HTTPAnswer.get(ports.http, "/ready"))?.status == 200
        }
    }

    /// Waits until the node has logged this text since its latest start.
    func waitForLog(_ text: String, within seconds: Double = 30) throws {
        try eventually("\(name) logs '\(text)'\n\(logTail)", within: seconds) { logged(text) }
    }

    // MARK: Chat

    func connect(receiveBuffer: Int32? = nil) throws -> ChatSocket {
        let socket = try ChatSocket(port: ports.webSocket, receiveBuffer: receiveBuffer)
        try socket.waitUntilOpen()
        return socket
    }

    /// Connects and joins a room; its history from `since` on is in the inbox or on its way.
    func join(
        _ room: String, as user: String, since: Int? = nil, receiveBuffer: Int32? = nil
    ) throws -> ChatSocket {
        let socket = try connect(receiveBuffer: receiveBuffer)
        var data: [String: Any] = ["room_id": room, "username": user]
        data["since"] = since
        let answer = try socket.request(
            "join_room", data, for: "join_room_success", "join_room_error")
        guard answer.type == "join_room_success" else {
            throw LiveFailure("no join: \(answer.data)")
        }
        return socket
    }

    func createRoom(_ name: String = "room") throws -> String {
        let socket = try connect()
        let answer = try socket.request(
            "create_room", ["room_name": name, "creator_id": "creator"], for: "room_created")
        guard !answer.text("room_id").isEmpty else { throw LiveFailure("no room: \(answer.data)") }
        socket.close()
        return answer.text("room_id")
    }

    /// A room's messages up to a sequence number, as a client that joins now gets them.
    func history(of room: String, through last: Int, within seconds: Double = 30) throws
        -> [RoomMessage]
    {
        let socket = try join(room, as: "historian", since: 0)
        defer { socket.close() }
        var messages: [RoomMessage] = []
        let deadline = Deadline(seconds: seconds)
        while (messages.last?.sequence ?? 0) < last {
            guard !deadline.hasPassed else {
                throw LiveFailure(
                    "history of \(name) stops at \(messages.last?.sequence ?? 0) of \(last)")
            }
            let message = try socket.wait(for: "new_message")
            messages.append(RoomMessage(message))
        }
        return messages
    }

    /// Sends a message and waits until it is acknowledged, with retries if necessary.
    @discardableResult
    func sendMessage(_ content: String, in room: String, by user: String = "speaker") throws
        -> RoomMessage
    {
        let client = RoomClient(user, room, nodes: [self])
        client.queue = [content]
        try RoomClient.run([client], within: 30) { client.acknowledged.count == 1 }
        let sent = client.acknowledged[0]
        client.leave()
        return sent
    }

    /// Checks that a new client can chat. Tests call this after bad input.
    func expectService(in room: String) throws {
        let content = "still serving \(Deadline.now)"
        let sent = try sendMessage(content, in: room)
        let history = try history(of: room, through: sent.sequence)
        guard history.last == sent else { throw LiveFailure("\(name) does not serve: \(history)") }
    }
}

/// A chat message.
struct RoomMessage: Equatable {
    let sequence: Int
    let id: String
    let content: String

    init(_ message: WireMessage) {
        sequence = message.number("sequence_number")
        id = message.text("message_id")
        content = message.text("content")
    }

    init(sequence: Int, id: String, content: String) {
        self.sequence = sequence
        self.id = id
        self.content = content
    }
}
