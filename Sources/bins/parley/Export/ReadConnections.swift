import LiveLoop
import ProgramKit
import Protocols

/// Sends a long series of GET requests to one node over connections that stay open. A request can be
/// sent ahead of time, so that the node works on it while the command does something else.
///
/// Where a failure may be caused by this, the request is repeated on a connection of its own.
final class ReadConnections {
    private var idle: [HTTPConnection] = []
    /// The requests that were sent ahead, by path. Their responses wait in the sockets.
    private var sentAhead: [String: HTTPConnection] = [:]
    private var token: (value: ClientToken?, until: Instant)?
    /// Set by a 429, since a node may allow few connections, or few requests on each.
    private var isLimited = false

    /// Well below the default of `RATE_BURST`.
    private static let maxRequestsPerConnection = 500
    /// Finding a token reads files or signs one, and the node verifies each new one.
    private static let tokenReuse = Interval.seconds(1)

    /// Replaces the earlier requests of this kind whose responses were not taken.
    func sendAhead(
        _ paths: [String], _ headers: HTTPFields, to node: HTTPClient, within timeout: Interval
    ) {
        sentAhead.removeAll()
        for path in paths where !isLimited {
            // `get` tries again with the whole timeout, and reports the failure.
            guard let connection = try? idle.popLast() ?? node.open(within: timeout / 10),
                (try? send(path, headers, to: node, over: connection)) != nil
            else { return }
            sentAhead[path] = connection
        }
    }

    /// Behaves like `HTTPClient.requestWithToken`.
    func get(_ path: String, _ headers: HTTPFields, from node: HTTPClient, within timeout: Interval)
        throws -> HTTPResponse
    {
        if !isLimited, let response = try attempt(path, headers, node, timeout) { return response }
        reset()
        return try node.requestWithToken("GET", path, headers, within: timeout)
    }

    /// Call it before changing to another node.
    func reset() {
        idle.removeAll()
        sentAhead.removeAll()
        token = nil
    }

    /// Nil if the request should be repeated on a new connection, and with the current token.
    private func attempt(
        _ path: String, _ headers: HTTPFields, _ node: HTTPClient, _ timeout: Interval
    ) throws -> HTTPResponse? {
        let ahead = sentAhead.removeValue(forKey: path)
        let kept = ahead ?? idle.popLast()
        let connection = try kept ?? node.open(within: timeout)
        let response: HTTPResponse
        do {
            if ahead == nil { try send(path, headers, to: node, over: connection) }
            response = try connection.receive()
        } catch is HTTPClient.Failure where kept != nil && !connection.hasTimedOut {
            // The node or a proxy may have closed the connection because it was idle.
            return nil
        }
        // Responses from before a deletion must not follow the one that reports it.
        if response.status.code >= 300 { sentAhead.removeAll() }
        if response.status.code == 429 { isLimited = true }
        guard ![401, 429].contains(response.status.code) else { return nil }
        if let refusal = AccessRefusal(response, to: token?.value) { throw refusal }
        if connection.isReusable, connection.requestCount < Self.maxRequestsPerConnection {
            idle.append(connection)
        }
        return response
    }

    private func send(
        _ path: String, _ headers: HTTPFields, to node: HTTPClient, over connection: HTTPConnection
    ) throws {
        let now = NodeClient.now
        if token.map({ now >= $0.until }) ?? true {
            token = (try ClientToken.find(for: node.endpoint.host), now + Self.tokenReuse)
        }
        try connection.send("GET", path, node.fields(headers, with: token?.value))
    }
}
