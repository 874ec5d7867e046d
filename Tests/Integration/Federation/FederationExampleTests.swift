import Foundation
import Glibc
import LiveRoutes
import Protocols
import Testing

@testable import IntegrationSupport

/// Reads JSON as an XML-RPC value. The members of objects are sorted by name.
private struct JSONAsRPC: Decodable {
    let value: RPCValue

    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }
        init?(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    init(from decoder: any Decoder) throws {
        if let object = try? decoder.container(keyedBy: Key.self) {
            let keys = object.allKeys.sorted { $0.stringValue < $1.stringValue }
            value = .structure(
                try keys.map {
                    RPCMember($0.stringValue, try object.decode(JSONAsRPC.self, forKey: $0).value)
                })
        } else if var list = try? decoder.unkeyedContainer() {
            var elements: [RPCValue] = []
            while !list.isAtEnd { elements.append(try list.decode(JSONAsRPC.self).value) }
            value = .array(elements)
        } else {
            let one = try decoder.singleValueContainer()
            if one.decodeNil() {
                value = .null
            } else if let flag = try? one.decode(Bool.self) {
                value = .bool(flag)
            } else if let number = try? one.decode(Int64.self) {
                value = .int(number)
            } else {
                value = .string(try one.decode(String.self))
            }
        }
    }
}

extension Live {
    @Suite("federation examples")
    struct FederationExamples {
        private struct Example {
            var command: String
            var answer: RPCValue
        }

        /// The commands in `peers/federation-calls.txt`, each with its documented output.
        private func examples() throws -> [Example] {
            let path = package + "/Tests/Integration/peers/federation-calls.txt"
            let text = String(decoding: contents(of: path), as: UTF8.self)
            var lines = text.replacing("\\\n", with: "").split(separator: "\n")[...]
            var examples: [Example] = []
            while let line = lines.popFirst() {
                guard line.hasPrefix("$ parley-node call"), let answer = lines.popFirst() else {
                    continue
                }
                examples.append(
                    Example(
                        command: String(line.dropFirst("$ parley-node".count)),
                        answer: try value(of: String(answer))))
            }
            return examples
        }

        private func value(of json: String) throws -> RPCValue {
            try JSONDecoder().decode(JSONAsRPC.self, from: Data(json.utf8)).value
        }

        @Test("the documented calls and responses match the real ones")
        func documents() throws {
            let directory = TemporaryDirectory()
            let calls = FederationCalls()
            try calls.setUp([])
            let peer = try MockPeer(calls.loop, .hangs)
            var methods: Set<String> = []
            for (number, example) in try examples().enumerated() {
                peer.behavior = .answers(.value(example.answer))
                let url = "http://127.0.0.1:\(peer.port)"
                let words = example.command.replacing(" http://host:9091", with: " " + url)
                let output = "\(directory.path)/\(number)"
                let process = try ChildProcess(
                    "/bin/sh", ["-c", try program("parley-node") + words], environment: [:],
                    output: output)
                #expect(run(calls.loop, until: { process.hasExited }))
                #expect(process.end == .exited(0), "\(example.command)")
                let printed = String(decoding: contents(of: output), as: UTF8.self)
                #expect(try value(of: printed) == example.answer)

                let sent = try XMLRPCReader.call(peer.requests.last?.body ?? [])
                methods.insert(sent.method)
                let call = try FederationCall.read(sent).call
                let answer = try #require(FederationAnswer(example.answer, to: call))
                guard case .value(let given) = answer.reply(to: call, from: ClusterName("node1"))
                else { throw LiveFailure("a fault answers \(example.command)") }
                var writer = JSONWriter()
                writer.value(given)
                let json = String(decoding: writer.bytes, as: UTF8.self)
                #expect(try value(of: json) == example.answer)
            }
            #expect(methods == Set(FederationMethod.allCases.map(\.rawValue)))
            calls.shutDown()
        }
    }
}
