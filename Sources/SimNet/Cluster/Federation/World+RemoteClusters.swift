/// Buffers the output of one cluster's world until `Clusters` collects it.
package struct RemoteClusters: Sendable {
    /// The cluster's name, its peers and its timeouts.
    package var configuration: FederationConfiguration
    /// Calls, answers and closed connections of its nodes, each with the host and its process
    /// epoch.
    package var effects: [(host: Int, processEpoch: UInt32, effect: NodeEffect)] = []
    /// The hosts whose nodes handled an event.
    package var steppedHosts: [Int] = []
    /// The rooms whose deletion was reported to clients.
    package var deletedRooms: [UniqueID] = []
    /// The hosts that crashed.
    package var crashedHosts: [Int] = []
    /// What clients saw, by the client's number.
    package var observations: [(client: Int, what: Observation)] = []

    package var isEmpty: Bool {
        effects.isEmpty && steppedHosts.isEmpty && deletedRooms.isEmpty && crashedHosts.isEmpty
            && observations.isEmpty
    }

    package init(_ configuration: FederationConfiguration) { self.configuration = configuration }
}

// Appends to `remoteClusters.effects`, keeps `remoteEvents`, and steps the node that receives one.
extension World {
    /// A node calls another cluster, answers one, or closes its connection.
    mutating func sendToCluster(_ effect: NodeEffect, _ host: Int) {
        precondition(remoteClusters != nil, "a world of one cluster")
        remoteClusters?.effects.append((host, environment.hosts[host].processEpoch, effect))
    }

    /// Schedules a call or an answer from another cluster. It is dropped if the host's process
    /// epoch changes first.
    package mutating func post(
        _ event: NodeEvent, to host: Int, processEpoch: UInt32, at time: Int64
    ) {
        push(
            .remoteCall, at: time, host: host, payload: remoteEvents.put(event), epoch: processEpoch
        )
    }

    /// A call or an answer from another cluster arrives at a host.
    mutating func receiveFromCluster(_ event: Scheduled, _ host: Int) {
        let nodeEvent = remoteEvents.take(event.payload)
        if event.epoch == environment.hosts[host].processEpoch { deliver(host, nodeEvent) }
    }
}
