/// What an operator does to recover a cluster, rightly or not. Hosts are numbered from 0. With a
/// `downtime` of nil, a node stays down.
public enum RecoveryStep: Equatable, Sendable {
    /// Saves a node's state under a name. If the node is down, its data directory is read instead.
    case backUp(Int, name: String)
    /// Stops the nodes, and replaces their directories by ones that are restored from a backup.
    /// `founders` is nil for all hosts.
    case restore(String, on: [Int], founders: [Int]?, downtime: Interval?)
    /// Stops the nodes and empties their directories, even if they have the last copy of anything.
    case empty([Int], downtime: Interval?)
    /// Tells a restored node to found its cluster although other nodes are silent.
    case create(Int)

    var hosts: [Int] {
        switch self {
        case .backUp(let host, _), .create(let host): [host]
        case .restore(_, let hosts, let founders, _): hosts + (founders ?? [])
        case .empty(let hosts, _): hosts
        }
    }

    /// The step in a smaller cluster; nil if it concerns only the removed hosts.
    func limited(to nodes: Int) -> RecoveryStep? {
        func remaining(_ hosts: [Int]) -> [Int] { hosts.filter { $0 < nodes } }
        switch self {
        case .backUp(let host, let name): return .backUp(host % nodes, name: name)
        case .create(let host): return host < nodes ? self : nil
        case .restore(let name, let hosts, let founders, let downtime):
            guard !remaining(hosts).isEmpty, founders.map(remaining) != [] else { return nil }
            return .restore(
                name, on: remaining(hosts), founders: founders.map(remaining), downtime: downtime)
        case .empty(let hosts, let downtime):
            return remaining(hosts).isEmpty ? nil : .empty(remaining(hosts), downtime: downtime)
        }
    }

    /// The step in scenario syntax, after the word `operator`.
    var text: String {
        switch self {
        case .backUp(let host, let name): "backs-up \(FaultAction.name(host)) as \(name)"
        case .restore(let name, let hosts, let founders, let downtime):
            "restores \(name) on \(FaultAction.names(hosts))"
                + (founders.map { " founders \(FaultAction.names($0))" } ?? "")
                + FaultAction.suffix(downtime)
        case .empty(let hosts, let downtime):
            "empties \(FaultAction.names(hosts))" + FaultAction.suffix(downtime)
        case .create(let host): "continues on \(FaultAction.name(host))"
        }
    }
}

extension ScenarioScanner {
    /// Parses what follows the word `operator`.
    mutating func recoveryStep() throws(ScenarioError) -> RecoveryStep {
        let verb = try word("what the operator does")
        switch verb {
        case "backs-up":
            let host = try host()
            try expect("as", "operator backs-up node1 as monday")
            return .backUp(host, name: String(try word("the name of the backup")))
        case "restores":
            let name = String(try word("the name of a backup"))
            try expect("on", "operator restores monday on node1 node2")
            let hosts = try someHosts()
            let founders = accept("founders") ? try someHosts() : nil
            guard hosts.allSatisfy({ founders?.contains($0) ?? true }) else {
                throw syntaxError("the founders must include the restored nodes")
            }
            return .restore(name, on: hosts, founders: founders, downtime: try lasting())
        case "empties": return .empty(try someHosts(), downtime: try lasting())
        case "continues":
            try expect("on", "operator continues on node1")
            return .create(try host())
        default:
            throw syntaxError(
                "an operator cannot '\(verb)': write backs-up, restores, empties or continues")
        }
    }

    private mutating func someHosts() throws(ScenarioError) -> [Int] {
        [try host()] + (try hosts())
    }
}
