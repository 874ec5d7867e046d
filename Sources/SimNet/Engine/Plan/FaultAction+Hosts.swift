/// Which hosts and network paths a fault affects. Hosts are given by index, not by `NodeID`.
extension FaultAction {
    /// The hosts that this action names.
    package var hosts: [Int] {
        switch self {
        case .partition(let side, _, _): side
        case .oneWay(let host, _, _, _), .unreachable(let host, _), .restart(let host),
            .ambush(let host, _, _, _, _, _), .stumble(let host, _, _), .pause(let host, _),
            .slowNode(let host, _, _), .drain(let host, _), .slowDisk(let host, _, _),
            .stallDisk(let host, _), .failSync(let host, _), .fillDisk(let host, _),
            .misdirect(let host), .rot(let host, _), .jump(let host, _), .wipe(let host, _),
            .damagePacks(let host, _):
            [host]
        case .cut(let a, let b, _, _, _), .clog(let a, let b, _), .resetLink(let a, let b, _):
            [a, b]
        case .rule(let rule): [rule.from, rule.to].compactMap { $0 }
        case .candidates(let only, _): only ?? []
        case .crash(let hosts, _, _), .backUp(let hosts), .restore(let hosts, _): hosts
        case .order(_, .go(let host)), .order(_, .remove(let host, _)): [host]
        case .recovery(let step): step.hosts
        case .transfer(let target): target.map { [$0] } ?? []
        case .heal, .resetClient, .order, .reseed: []
        }
    }

    /// The directed paths between hosts that this action cuts.
    func paths(among count: Int) -> [(from: Int, to: Int)] {
        var paths: [(from: Int, to: Int)] = []
        func add(_ from: Int, _ to: Int) {
            if from != to, from < count, to < count { paths.append((from, to)) }
        }
        switch self {
        case .partition(let side, _, _):
            for a in 0..<count {
                for b in 0..<count where side.contains(a) != side.contains(b) { add(a, b) }
            }
        case .oneWay(let host, let incoming, _, _):
            for peer in 0..<count { incoming ? add(peer, host) : add(host, peer) }
        case .cut(let a, let b, let bothWays, _, _):
            add(a, b)
            if bothWays { add(b, a) }
        default: break
        }
        return paths
    }
}
