import CParleyClient
import Foundation

/// The nodes that a client rotates through. Each IP address of a host name counts as a node.
@Loop
final class NodeList {
    private struct Lookup {
        let startedAt: Double
        var isDone = false
    }

    /// The minimum number of seconds between two lookups of a name.
    private static let lookupInterval = 1.0

    private(set) var all: [Node]
    nonisolated let leader = LeaderTracker()
    private var index = 0
    /// Nodes that a name no longer resolves to, but that still have requests in flight.
    private var retired: [Node] = []
    private var lookups: [Address: Lookup] = [:]
    private let caFile: String?
    private let timeout: Double
    private let changed = AsyncCondition()
    private var isClosed = false

    nonisolated init(_ addresses: [Address], caFile: String?, timeout: Double) {
        all = Set(addresses).shuffled().map { Node($0, ip: nil, caFile: caFile, timeout: timeout) }
        self.caFile = caFile
        self.timeout = timeout
    }

    /// The node in use. Waits until the deadline for the first lookup of its name. If that fails,
    /// the node connects by name, and so reports the resolver's error.
    func current(until deadline: Double) async throws -> Node {
        let address = all[index].address
        if lookups[address] == nil { lookUp(address) }
        if all[index].ip == nil {
            try await changed.wait(until: deadline) {
                lookups[address]?.isDone != false || isClosed
            }
        }
        return all[index]
    }

    /// The leader, if it is known and is not the node in use anyway.
    var otherLeader: Node? { isClosed || leader.node === all[index] ? nil : leader.node }

    /// Many requests fail together when a node does. Only the first one switches nodes.
    func failOver(from node: Node) {
        leader.drop(node)
        guard all[index] === node else { return }
        index = (index + 1) % all.count
        lookUp(node.address)
    }

    func close() {
        isClosed = true
        for node in all + retired { node.close() }
        changed.notify()
    }

    private func lookUp(_ address: Address) {
        guard !address.isNumeric, !isClosed else { return }
        if let last = lookups[address] {
            guard last.isDone, now() - last.startedAt >= Self.lookupInterval else { return }
        }
        lookups[address] = Lookup(startedAt: now())
        // The resolver blocks, so it runs on a new thread.
        Thread.detachNewThread {
            var buffer = [UInt8](repeating: 0, count: 8_192)
            parley_resolve(address.host, &buffer, 8_192)
            let text = String(decoding: buffer.prefix { $0 != 0 }, as: UTF8.self)
            spawn { self.onResolved(address, to: text.split(separator: " ").map(String.init)) }
        }
    }

    /// A failed lookup keeps the known addresses.
    private func onResolved(_ address: Address, to ips: [String]) {
        lookups[address]?.isDone = true
        changed.notify()
        guard !isClosed, !ips.isEmpty else { return }
        let current = all[index]
        let known = all.filter { $0.address == address }
        let kept = known.filter { $0.ip.map(ips.contains) == true }
        let added = Self.ordered(ips.filter { ip in !kept.contains { $0.ip == ip } })
            .map { Node(address, ip: $0, caFile: caFile, timeout: timeout) }
        let removed = known.filter { node in !kept.contains { $0 === node } }
        for node in removed {
            node.retire()
            leader.drop(node)
        }
        retired = (retired + removed).filter(\.isBusy)
        // The nodes of one name are adjacent.
        let start = all.firstIndex { $0.address == address } ?? 0
        all.replaceSubrange(start..<start + known.count, with: kept + added)
        index = all.firstIndex { $0 === current } ?? start
    }

    /// Shuffled, so that clients spread over the nodes. IPv4 and IPv6 alternate, beginning with the
    /// resolver's choice, so that a broken family costs one try (RFC 8305, section 4).
    private static func ordered(_ ips: [String]) -> [String] {
        let prefersIPv6 = ips.first?.contains(":")
        let shuffled = Set(ips).shuffled()
        let preferred = shuffled.filter { $0.contains(":") == prefersIPv6 }
        let others = shuffled.filter { $0.contains(":") != prefersIPv6 }
        return zip(preferred, others).flatMap { [$0, $1] } + preferred.dropFirst(others.count)
            + others.dropFirst(preferred.count)
    }
}
