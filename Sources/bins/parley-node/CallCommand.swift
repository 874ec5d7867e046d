import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import LiveServer
import ProgramKit
import Protocols

/// `parley-node call METHOD URL [ARGUMENT ...]`: makes one XML-RPC call and prints the result as
/// JSON. The call may change the rooms of the node at that URL.
struct CallCommand {
    static let usage = """
        usage: parley-node call [--timeout SECONDS] METHOD URL [ARGUMENT ...]

        Makes one XML-RPC call and prints the result as one line of JSON.

            parley-node call heartbeat http://127.0.0.1:9091
            parley-node call system.listMethods http://127.0.0.1:9091
            parley-node call leave_room http://127.0.0.1:9091 ROOM_ID alice node2

        An ARGUMENT is a string unless it has a type prefix:
          int:42  bool:true  nil:  string:int:42  xml:<struct>...</struct>

        --timeout SECONDS   how long to wait for the response (default 5)

        The certificate at an https:// URL is verified against FEDERATION_CA, or else the
        system's CAs.

        Exit status: 0 success, 1 no response, 2 bad arguments, 3 the response is a fault.

        """

    private let method: String
    private let address: RPCAddress
    private let trust: TLSContext
    private let parameters: [RPCValue]
    private let timeout: Interval

    init(_ arguments: inout Arguments) throws(UsageError) {
        var timeout = Interval.seconds(5)
        while let option = arguments.remaining.first, option.hasPrefix("--") {
            _ = arguments.next()
            guard option == "--timeout" else { throw .unknown(option) }
            timeout = try arguments.duration(of: option, upTo: .seconds(3_600))
        }
        guard let method = arguments.next(), let url = arguments.next() else {
            throw UsageError("expected METHOD URL")
        }
        guard let address = RPCAddress(url) else {
            throw UsageError("\(url): expected http://host:port or https://host:port")
        }
        do {
            let file = getenv("FEDERATION_CA").map { String(cString: $0) }
            trust = try .forFederation(with: [address], authorities: file == "" ? nil : file)
        } catch {
            throw UsageError("\(error)")
        }
        var parameters: [RPCValue] = []
        for text in arguments.remaining { parameters.append(try Self.value(text)) }
        self.method = method
        self.address = address
        self.parameters = parameters
        self.timeout = timeout
    }

    private static func value(_ text: String) throws(UsageError) -> RPCValue {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2 else { return .string(text) }
        let rest = String(parts[1])
        switch parts[0] {
        case "string": return .string(rest)
        case "nil" where rest.isEmpty: return .null
        case "int":
            if let number = Int64(rest) { return .int(number) }
        case "bool":
            if let flag = Bool(rest) { return .bool(flag) }
        case "xml":
            let document =
                "<methodResponse><params><param><value>\(rest)</value></param></params>"
                + "</methodResponse>"
            if case .value(let value)? = try? XMLRPCReader.reply(Array(document.utf8)) {
                return value
            }
        default: return .string(text)
        }
        throw UsageError("\(text): not a valid \(parts[0])")
    }

    /// Makes the call and returns the exit status.
    func run() -> Int32 {
        let loop = Loop()
        var outcome: Result<RPCReply, RPCFailure>?
        let body = RPCWriter.encode(RPCCall(method, parameters))
        let connection = RPCConnection(
            loop: loop, address: address, trust: trust, connectMilliseconds: timeout.milliseconds
        ) { connection, event in
            switch event {
            case .connected: connection.send(body)
            case .answered(let reply): outcome = .success(reply)
            case .ended(let failure): outcome = .failure(failure)
            }
            if outcome != nil { loop.stop() }
        }
        let timer = Timer(loop: loop)
        timer.start(milliseconds: timeout.milliseconds) { loop.stop() }
        loop.run()
        connection.close()
        timer.close()
        loop.shutDown()
        return report(outcome)
    }

    private func report(_ outcome: Result<RPCReply, RPCFailure>?) -> Int32 {
        switch outcome {
        case .success(.value(let value)):
            var writer = JSONWriter()
            writer.value(value)
            Output.line(String(decoding: writer.bytes, as: UTF8.self))
            return 0
        case .success(.fault(let fault)):
            printError("fault \(fault.code): \(fault.text)")
            return 3
        case .failure(let failure):
            printError("\(address): \(failure)")
            return 1
        case nil:
            printError("\(address): no answer within \(timeout.text)")
            return 1
        }
    }
}
