/// Buffers the output of one cluster's world until `Clusters` collects it.
package struct Abroad: Sendable {
    /// The cluster's name, its peers and its timeouts.
    package var configuration: FederationConfiguration
    /// Calls, answers and closed connections of its nodes, each with the host and its process
    /// epoch.
    package var said: [(host: Int, life: UInt32, effect: NodeEffect)] = []
    /// The hosts whose nodes handled an event.
    package var stepped: [Int] = []
    /// The rooms whose deletion was reported to clients.
    package var ended: [UniqueID] = []
    /// The hosts that crashed.
    package var crashed: [Int] = []
    /// What clients saw, by the client's number.
    package var observed: [(client: Int, what: Observation)] = []

    package var isEmpty: Bool {
        said.isEmpty && stepped.isEmpty && ended.isEmpty && crashed.isEmpty && observed.isEmpty
    }

    package init(_ configuration: FederationConfiguration) { self.configuration = configuration }
}

extension World {
    /// A node calls another cluster, answers one, or closes its connection.
    mutating func sendToCluster(_ effect: NodeEffect, _ host: Int) {
        precondition(abroad != nil, "a world of one cluster")
        abroad?.said.append((host, hosts[host].life, effect))
    }

    /// Schedules a call or an answer from another cluster. It is dropped if the host's process
    /// epoch changes first.
    package mutating func post(_ event: NodeEvent, to host: Int, life: UInt32, at time: Int64) {
        push(.foreign, at: time, host: host, payload: foreign.put(event), epoch: life)
    }

    /// A call or an answer from another cluster arrives at a host.
    mutating func receiveFromCluster(_ event: Scheduled, _ host: Int) {
        let heard = foreign.take(event.payload)
        if event.epoch == hosts[host].life { tell(host, heard) }
    }
}
