// Prints planned faults; Tests/Simulation/Scenarios/README.md describes the syntax.
extension PlannedFault {
    /// The fault's line in a scenario.
    package var text: String {
        var line = "\(PlannedFault.time(at)) \(action)"
        if salt != 0 { line += " #\(salt)" }
        return line
    }

    /// Seconds with three decimal places, or with six or nine if necessary.
    package static func time(_ at: Interval) -> String {
        let seconds = at.nanoseconds / 1_000_000_000
        let digits = String(at.nanoseconds % 1_000_000_000)
        var fraction = String(repeating: "0", count: 9 - digits.utf8.count) + digits
        while fraction.utf8.count > 3, fraction.hasSuffix("000") { fraction.removeLast(3) }
        return "\(seconds).\(fraction)"
    }
}

extension FaultAction: CustomStringConvertible {
    /// The name of a host in scenarios.
    package static func name(_ host: Int) -> String { "node\(host + 1)" }

    static func names(_ hosts: [Int]) -> String {
        hosts.map(name).joined(separator: " ")
    }

    static func suffix(_ lasting: Interval?, noticed: Bool = false) -> String {
        (noticed ? " noticed" : "") + (lasting.map { " for \($0.text)" } ?? "")
    }

    private static func text(_ loss: Loss) -> String {
        switch loss {
        case .nothing: ""
        case .power: " power"
        case .unsynced: " lose unsynced"
        case .torn: " torn"
        }
    }

    /// The action in scenario syntax.
    public var description: String {
        switch self {
        case .partition(let side, let noticed, let lasting):
            "partition \(side.isEmpty ? "nobody" : FaultAction.names(side)) | rest"
                + FaultAction.suffix(lasting, noticed: noticed)
        case .oneWay(let host, let incoming, let noticed, let lasting):
            "one-way \(incoming ? "to" : "from") \(FaultAction.name(host))"
                + FaultAction.suffix(lasting, noticed: noticed)
        case .cut(let a, let b, let bothWays, let noticed, let lasting):
            "cut \(FaultAction.name(a))\(bothWays ? "<->" : "->")\(FaultAction.name(b))"
                + FaultAction.suffix(lasting, noticed: noticed)
        case .clog(let from, let to, let lasting):
            "clog \(FaultAction.name(from))->\(FaultAction.name(to))" + FaultAction.suffix(lasting)
        case .resetLink(let a, let b, let within):
            "reset \(FaultAction.name(a))<->\(FaultAction.name(b)) within \(within.text)"
        case .heal: "heal"
        case .rule(let rule): rule.text
        case .candidates(let only, let lasting):
            "candidates \(only.map(FaultAction.names) ?? "all")" + FaultAction.suffix(lasting)
        case .resetClient(let client): "reset client\(client)"
        case .unreachable(let host, let lasting):
            "unreachable \(FaultAction.name(host))" + FaultAction.suffix(lasting)
        case .order(let client, let order): "client\(client) \(FaultAction.text(order))"
        case .recovery(let step): "operator \(step.text)"
        case .reseed(let future): "reseed \(future)"
        default: processText
        }
    }

    private var processText: String {
        switch self {
        case .crash(let hosts, let loss, let downtime):
            "crash \(FaultAction.names(hosts))" + FaultAction.text(loss)
                + FaultAction.suffix(downtime)
        case .restart(let host): "restart \(FaultAction.name(host))"
        case .ambush(let host, let kind, let after, let last, let loss, let downtime):
            "ambush \(FaultAction.name(host)) \(kind.rawValue)"
                + (after > 0 ? " after \(after)" : "")
                + (last != .drawn ? " effects \(last.rawValue)" : "") + FaultAction.text(loss)
                + FaultAction.suffix(downtime)
        case .stumble(let host, let loss, let downtime):
            "stumble \(FaultAction.name(host))" + FaultAction.text(loss)
                + FaultAction.suffix(downtime)
        case .pause(let host, let lasting):
            "pause \(FaultAction.name(host))" + FaultAction.suffix(lasting)
        case .slowNode(let host, let step, let lasting):
            "slow \(FaultAction.name(host)) by \(step.text)" + FaultAction.suffix(lasting)
        case .drain(let host, let downtime):
            "drain \(FaultAction.name(host))" + FaultAction.suffix(downtime)
        case .transfer(let target):
            "transfer" + (target.map { " to \(FaultAction.name($0))" } ?? "")
        case .slowDisk(let host, let factor, let lasting):
            "slow disk \(FaultAction.name(host)) times \(factor)" + FaultAction.suffix(lasting)
        case .stallDisk(let host, let lasting):
            "stall disk \(FaultAction.name(host))" + FaultAction.suffix(lasting)
        case .failSync(let host, let downtime):
            "fail sync \(FaultAction.name(host))" + FaultAction.suffix(downtime)
        case .fillDisk(let host, let downtime):
            "fill disk \(FaultAction.name(host))" + FaultAction.suffix(downtime)
        case .damagePacks(let host, let kind): "damage \(FaultAction.name(host)) \(kind.rawValue)"
        case .misdirect(let host): "misdirect \(FaultAction.name(host))"
        case .rot(let host, let suffix): "rot \(suffix ? "tail " : "")\(FaultAction.name(host))"
        case .jump(let host, let by): "jump \(FaultAction.name(host)) by \(by.text)"
        case .backUp(let hosts): "back-up \(FaultAction.names(hosts))"
        case .restore(let hosts, let downtime):
            "restore \(FaultAction.names(hosts))" + FaultAction.suffix(downtime)
        case .wipe(let host, let downtime):
            "wipe \(FaultAction.name(host))" + FaultAction.suffix(downtime)
        default: preconditionFailure("an action without a text")
        }
    }

    private static func text(_ order: ClientOrder) -> String {
        switch order {
        case .go(let host): "at \(name(host))"
        case .write(let key, let value): "write \(key)" + (value.map { " \($0)" } ?? "")
        case .read(let key): "read \(key)"
        case .join(let room): "join \(room)"
        case .say(let room, let word): "say \(room) \(word)"
        case .leave(let room): "leave \(room)"
        case .remove(let host, let acceptsLoss):
            "remove \(name(host))" + (acceptsLoss ? " accepting-loss" : "")
        case .raw(.send(let request)): "send \(request)"
        case .raw(.retry): "retry"
        case .raw(.disconnect): "disconnect"
        case .raw(.pauseReading(let pauses)): pauses ? "stop-reading" : "resume-reading"
        case .raw(.user(let user)): "as \(user)"
        case .raw(.http): "over http"
        }
    }
}

extension MessageRule {
    /// The rule in scenario syntax.
    var text: String {
        let (word, by) =
            switch effect {
            case .drop: ("drop", "")
            case .delay(let by): ("delay", " by \(by.text)")
            case .duplicate(let after): ("duplicate", " after \(after.text)")
            }
        return "\(word) \(kind.rawValue) \(from.map(FaultAction.name) ?? "any")->"
            + "\(to.map(FaultAction.name) ?? "any")\(by)" + (skip > 0 ? " skip \(skip)" : "")
            + (count.map { " next \($0)" } ?? "")
            + (lasting.map { " for \($0.text)" } ?? "")
    }
}
