import Foundation

/// The callers of one client that want to load one key. They take turns.
@Loop
final class LoadLine {
    private let cluster: Cluster
    private let key: Data
    private let gate = Gate(places: 1)
    private var callers = 0
    private var outage: (count: Int, error: ParleyError?) = (0, nil)

    private init(_ key: Data, of cluster: Cluster) { (self.key, self.cluster) = (key, cluster) }

    /// Returns when it is the caller's turn. Then call `leave`.
    static func enter(_ key: String, of cluster: Cluster) async throws -> LoadLine {
        let line = cluster.loading[Data(key.utf8)] ?? LoadLine(Data(key.utf8), of: cluster)
        cluster.loading[line.key] = line
        line.callers += 1
        let outages = line.outage.count
        do {
            _ = try await line.gate.enter(until: .infinity)
        } catch {
            line.forgetCaller()
            throw error
        }
        guard line.outage.count > outages, let error = line.outage.error else { return line }
        line.leave()
        throw error
    }

    /// Those who are in line during an outage fail with it, not each a timeout later.
    func failWaiters(with error: ParleyError) { outage = (outage.count + 1, error) }

    func leave() {
        gate.leave()
        forgetCaller()
    }

    private func forgetCaller() {
        callers -= 1
        if callers == 0 { cluster.loading[key] = nil }
    }
}
