/// A reference model of what the committed log means for clients, kept as simple as possible.
///
/// It applies each entry once: sessions decide whether a command is executed, and the models of
/// the rooms and of the other services execute it.
struct StateModel: Sendable {
    /// The last entry that was applied.
    private(set) var index = LogIndex.zero
    var stamp = ClusterTime.zero
    var limits: StateLimits
    var members: [Member] = []
    /// The open sessions, oldest first.
    var sessions: [OpenSession] = []
    /// The ended node sessions that still have waits or memberships. Each expiry ends a slice of them.
    var closing: [SessionID] = []
    /// The model of all services.
    var services: ServiceModel
    /// The latest start of each node that ever had a session.
    var starts: [NodeStart] = []
    /// The nodes with a session, as of each entry that changed the set.
    var liveNodes: [(from: LogIndex, nodes: [NodeID])] = []
    /// The jobs whose body or result was given up, or was in a block that no member could read. Those
    /// that `ack=auto` had removed are unknown, so only `hasLostJobs` tells of them.
    var lostJobs = Set<UInt64>()
    var hasLostJobs = false
    var losses: [ModelChecker.Loss] = []
    var rooms: RoomModel {
        _read { yield services.rooms }
        _modify { yield &services.rooms }
    }

    /// How many commands the entries so far have had.
    private(set) var commandCount = 0

    init(limits: StateLimits, connectionIDs: ConnectionIDMap) {
        self.limits = limits
        services = ServiceModel(limits: limits, connectionIDs: connectionIDs)
    }

    // MARK: Entries

    mutating func apply(_ entry: Entry, _ witness: inout Witness) {
        let commands = entry.kind == .command ? Command.all(in: entry.payload) : []
        commandCount += commands.count
        index = entry.index
        stamp = max(stamp, entry.stamp)
        services.choices = witness.apply(entry, commands)
        // `CalendarChecker` judges how much downtime is counted.
        let downtime = witness.state.services.downtime
        let countsDowntime = witness.state.effectiveVersion.supports(.downtime)
        services.begin(index, stamp, downtime: downtime, hidesEndedValues: countsDowntime)
        defer { services.finish(closing: closing) }
        rooms.begin(index, stamp, downtime: downtime)
        defer { rooms.finish() }
        switch entry.kind {
        case .command:
            let isShared = entry.payload.first == Command.sharedFormat
            for command in commands {
                // Other commands keep their order, even in an entry that has no work left.
                if isShared, case .service(let batch) = command.operation,
                    batch.service == Batch.service,
                    services.choices.isWorkSpent()
                {
                    continue
                }
                if admit(command) { execute(command) }
            }
        case .membership:
            guard let now = try? MembershipPayload(decoding: entry.payload) else { return }
            if members.isEmpty { services.images.version = now.clusterVersion }
            if members.isEmpty { services.locks.version = now.clusterVersion }
            members = now.members + now.learners
            services.images.voters = now.members.map(\.id)
        case .clusterVersion:
            guard let raised = try? ClusterVersionPayload(decoding: entry.payload) else { return }
            services.images.version = max(services.images.version, raised.clusterVersion)
            services.locks.version = max(services.locks.version, raised.clusterVersion)
            rooms.version = max(rooms.version, raised.clusterVersion)
        case .noop: if countsDowntime { services.expire(onlyByCalendar: true) }
        case .checkpoint: break
        }
    }

    private mutating func execute(_ command: Command) {
        switch command.operation {
        case .openNodeSession(let node, let incarnation, let boot, let at):
            openSession(of: node, incarnation, boot, at)
        case .openClientSession: openClientSession(of: command.caller)
        case .expireSessions(let at): expireSessions(at)
        case .service(let message):
            // Only room commands have a key.
            if message.key.isEmpty, let chat = message.command(to: Chat.self) {
                let node = sessions.last { $0.id == command.session }?.node
                rooms.execute(chat, of: command, node: node)
                services.runSources()
            } else {
                services.apply(message, by: command.id, caller: command.caller)
            }
        case .cancel(let sequence, let service, let key):
            refuse(sequence, of: command.session)
            services.cancel(
                CommandID(session: command.session, sequence: sequence), of: service, key)
        case .withdrawWaits(let session): services.withdrawWaits(of: session)
        case .giveUp(let loss): giveUp(loss)
        case .keepAlive, .recordClock: break
        }
    }
}
