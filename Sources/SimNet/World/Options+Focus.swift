/// A kind of drawn client.
enum ClientKind: NamedChoice, Equatable {
    case chat
    /// Clients that create and delete rooms.
    case guests
    case images
    /// The clients of the entries of `serviceSimulations` for the service with this number.
    case service(UInt8)

    static let allCases: [ClientKind] = serviceSimulations.reduce(into: [.chat, .guests, .images]) {
        if !$0.contains(.service($1.service)) { $0.append(.service($1.service)) }
    }

    var name: String {
        switch self {
        case .chat: "chat"
        case .guests: "guests"
        case .images: "image"
        case .service(0): "batch"
        case .service(Bulk.service): "bulk"
        case .service(let number): Services.empty.type(of: number)?.name ?? "service\(number)"
        }
    }
}

// Runs with few kinds of clients or faults. Nothing masks these kinds.
extension Options {
    /// Limits half of the runs to one or two kinds of clients.
    mutating func drawFocus(from prng: inout Prng) {
        guard mix != .clusters, !load.changesMembers, prng.chance(1, in: 2) else { return }
        var kinds = ClientKind.allCases
        if load.stretch > 1 || bytes && !load.speaksHTTP { kinds.removeAll { $0 == .images } }
        for _ in 0..<(prng.chance(2, in: 3) ? 1 : 2) {
            load.focus.append(kinds.remove(at: prng.int(in: 0..<kinds.count)))
        }
    }

    /// Omits simulated time that shows little.
    ///
    /// With few kinds of clients, each kind soon gets as many requests as in a whole mixed run.
    /// Bytes and a greedy caller cost several times as much per second as the rest.
    mutating func shorten() {
        guard mix == .swarm, duration >= .seconds(60) else { return }
        // After the clients have left, the cluster idles until their sessions expire.
        if leaves { state.clientSessionLife = min(state.clientSessionLife, .seconds(20)) }
        guard !load.focus.isEmpty || load.hasGreedyCaller || bytes, !disks.areSmall else { return }
        duration = duration / 2
        settling = settling / 2
    }

    /// Enables no faults at all, or one or two kinds that occur often.
    mutating func drawFewFaults(from prng: inout Prng) {
        guard prng.chance(6, in: 7) else { return }
        downtime = .milliseconds(Int64(prng.int(in: 50..<6_000)))
        pause = .milliseconds(Int64(prng.int(in: 200..<8_000)))
        cut = .milliseconds(Int64(prng.int(in: 500..<8_000)))
        diskStall = .milliseconds(Int64(prng.int(in: 300..<6_000)))
        for _ in 0..<prng.int(in: 1..<3) {
            enable(Self.standaloneFaults[prng.int(in: 0..<Self.standaloneFaults.count)], &prng)
        }
    }

    /// The faults that a run can have on their own. Those that change the leader are listed twice.
    private static let standaloneFaults: [Fault] = [
        .messageLost, .messageDuplicated, .messageReordered, .messageLate, .messageEchoed,
        .partition, .partition, .oneWayPartition, .partialPartition, .linkClogged, .linkReset,
        .clientReset, .clientUnreachable, .crash, .crash, .crashMidStep, .crashMidStep, .crashOfAll,
        .pause, .pause, .slowNode, .drain, .drain, .diskSlow, .diskStall, .syncFailed, .diskFull,
        .tailRot, .clockDrift, .wallJump, .wiped, .transfer, .transfer, .setBack,
    ]

    private mutating func enable(_ fault: Fault, _ prng: inout Prng) {
        let chance = UInt64(1) << UInt64(prng.int(in: 8..<13))
        let interval = Interval.milliseconds(Int64(prng.int(in: 2_000..<14_000)))
        switch fault {
        case .messageLost: lossChance = chance
        case .messageDuplicated: duplicateChance = chance
        case .messageReordered: reorderChance = chance
        case .messageEchoed: echoChance = chance / 2
        case .messageLate:
            lateChance = chance / 4
            lateness = .milliseconds(Int64(1 << prng.int(in: 6..<13)))
        case .clockDrift: clockDrift = Int64(chance) * 4
        // The damage shows only at the next start.
        case .tailRot: (self[.tailRot], self[.crash]) = (interval, interval)
        default: self[fault] = interval
        }
    }
}
