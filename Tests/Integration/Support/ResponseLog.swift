import Foundation
import Glibc
import Synchronization

/// Appends the nodes' responses to the file RESPONSE_LOG, if that is set. `scripts/test` then checks
/// them against the OpenAPI description, with `swift_responses.py`.
enum ResponseLog {
    private static let nodePorts = Mutex<Set<UInt16>>([])
    private static let file = getenv("RESPONSE_LOG").map {
        open($0, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    }

    /// The responses of other servers are left out.
    static func addNode(port: UInt16) { nodePorts.withLock { _ = $0.insert(port) } }

    /// Writes one line: the status, and in Base64 the request, the media type and the body.
    static func append(_ answer: HTTPAnswer, to request: String, port: UInt16) {
        guard let file, nodePorts.withLock({ $0.contains(port) }) else {
            return
        }
        let type = answer.field("Content-Type") ?? ""
        // More responses may follow the body. Only JSON is validated.
        let length = type.contains("json") ? answer.field("Content-Length").flatMap { Int($0) } : 1
        let parts = [
            Data(request.utf8.prefix(1 << 16)), Data(type.utf8),
            Data(answer.body.prefix(length ?? .max)),
        ]
        let line =
            "\(answer.status),\(parts.map { $0.base64EncodedString() }.joined(separator: ","))\n"
        // A single write, because several processes share the file.
        _ = write(file, line, line.utf8.count)
    }
}
