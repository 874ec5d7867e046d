// Parses planned faults.
extension ScenarioScanner {
    /// Parses the rest of a fault's line, whose first word is `time`.
    package mutating func plannedFault(at time: Substring) throws(ScenarioError) -> PlannedFault {
        let digits = time.hasSuffix("s") ? time.dropLast() : time
        guard let at = Interval.scaled(digits, 1_000_000_000) else {
            throw syntaxError("'\(time)' is not a time: write seconds such as 12.300")
        }
        var salt: UInt32 = 0
        if let last = popLast(where: { $0.hasPrefix("#") }) {
            guard let number = UInt32(last.dropFirst()) else {
                throw syntaxError("\(last): a salt is '#' and a whole number")
            }
            salt = number
        }
        let action = try action()
        for host in action.hosts where host >= nodes {
            throw syntaxError(
                "node\(host + 1) does not exist: there are \(nodes) nodes; set 'nodes' first"
            )
        }
        return PlannedFault(at: Interval(nanoseconds: at), action, salt: salt)
    }

    private mutating func action() throws(ScenarioError) -> FaultAction {
        let name = try word("an action")
        if name.hasPrefix("client"), let client = Int(name.dropFirst(6)), (0...99).contains(client)
        {
            return .order(client: client, try order())
        }
        switch name {
        case "partition", "one-way", "cut", "clog", "reset", "heal", "drop", "delay", "duplicate",
            "candidates", "unreachable":
            return try network(name)
        case "crash":
            let hosts = try hosts()
            guard !hosts.isEmpty else { throw syntaxError("name the nodes: write crash node1") }
            return .crash(hosts, try loss(), downtime: try lasting())
        case "restart": return .restart(try host())
        case "ambush": return try ambush()
        case "stumble":
            return .stumble(try host(), try loss(), downtime: try lasting() ?? .milliseconds(100))
        case "pause": return .pause(try host(), lasting: try length())
        case "drain": return .drain(try host(), downtime: try lasting())
        case "transfer":
            return .transfer(to: accept("to") ? try host() : nil)
        case "slow", "stall", "fail", "fill": return try disk(name)
        case "misdirect": return .misdirect(try host())
        case "damage": return .damagePacks(try host(), try choice("a kind of damage"))
        case "rot":
            let tail = accept("tail")
            return .rot(try host(), tail: tail)
        case "jump":
            let host = try host()
            _ = accept("by")
            return .jump(host, by: try interval())
        case "back-up", "restore":
            let hosts = try hosts()
            guard !hosts.isEmpty else { throw syntaxError("name the nodes: write \(name) node1") }
            return name == "restore"
                ? .restore(hosts, downtime: try lasting()) : .backUp(hosts)
        case "wipe": return .wipe(try host(), downtime: try lasting())
        case "operator": return .recovery(try recoveryStep())
        case "reseed":
            guard let future = UInt64(try word("a number")) else {
                throw syntaxError("reseed needs a whole number")
            }
            return .reseed(future)
        default:
            throw syntaxError(
                "unknown action '\(name)': write partition, one-way, cut, clog, reset, heal,"
                    + " drop, delay, duplicate, candidates, unreachable, crash, restart, ambush,"
                    + " stumble, pause, slow, drain, transfer, stall, fail, fill, misdirect, rot,"
                    + " damage, back-up, restore, jump, wipe, operator, or client0 write r0 A")
        }
    }

    private mutating func order() throws(ScenarioError) -> ClientOrder {
        let name = try word("an order")
        switch name {
        case "at": return .go(try host())
        case "write":
            let key = String(try word("a key such as r0"))
            return .write(key, value: try isAtEnd ? nil : userWord())
        case "read": return .read(String(try word("a key such as r0")))
        case "join": return .join(String(try word("a room such as lobby")))
        case "say":
            let room = String(try word("a room such as lobby"))
            return .say(room, word: try userWord())
        case "leave": return .leave(String(try word("a room such as lobby")))
        case "remove": return .remove(try host(), acceptsLoss: accept("accepting-loss"))
        case "send":
            var request = String(try word("a request such as GET /lock/door"))
            while let word = next() { request += " " + word }
            return .raw(.send(request))
        case "retry": return .raw(.retry)
        case "disconnect": return .raw(.disconnect)
        case "stop-reading": return .raw(.pauseReading(true))
        case "resume-reading": return .raw(.pauseReading(false))
        case "as": return .raw(.user(String(try word("a user"))))
        case "over":
            try expect("http", "over http")
            return .raw(.http)
        default:
            throw syntaxError(
                "'\(name)' is not an order: write at node1, write r0 A, read r0, join lobby,"
                    + " say lobby hello, leave lobby, remove node3, send GET /lock/door, retry"
                    + " or disconnect")
        }
    }

    /// Parses a value or chat message, which must not be one of the words reserved for
    /// expectations.
    private mutating func userWord() throws(ScenarioError) -> String {
        let word = String(try word("a word"))
        guard !reservedWords.contains(word) else {
            throw syntaxError("'\(word)' is reserved for expectations: use another word")
        }
        return word
    }

    // MARK: Network

    private mutating func network(_ name: Substring) throws(ScenarioError) -> FaultAction {
        switch name {
        case "partition": return try partition()
        case "one-way":
            let isTo = accept("to")
            if !isTo { try expect("from", "one-way from node1, or one-way to node1") }
            let host = try host()
            let noticed = accept("noticed")
            return .oneWay(host, incoming: isTo, noticed: noticed, lasting: try lasting())
        case "cut":
            let (from, to, bothWays) = try pair()
            let noticed = accept("noticed")
            return .cut(from, to, bothWays: bothWays, noticed: noticed, lasting: try lasting())
        case "clog":
            let (from, to, _) = try pair()
            guard let lasting = try lasting() else {
                throw syntaxError("clog needs a duration: write clog node1->node2 for 2s")
            }
            return .clog(from, to, lasting: lasting)
        case "reset":
            if let client = popLast(where: { $0.hasPrefix("client") }) {
                guard let number = Int(client.dropFirst(6)), (0...99).contains(number) else {
                    throw syntaxError("'\(client)' is not a client: write client0, client1, ...")
                }
                return .resetClient(number)
            }
            let (from, to, _) = try pair()
            let within = accept("within") ? try interval() : .zero
            return .resetLink(from, to, within: within)
        case "heal": return .heal
        case "candidates":
            if accept("all") { return .candidates(nil, lasting: try lasting()) }
            let hosts = try hosts()
            guard !hosts.isEmpty else {
                throw syntaxError("name the candidates: write candidates node1, or candidates all")
            }
            return .candidates(hosts, lasting: try lasting())
        case "unreachable": return .unreachable(try host(), lasting: try length())
        default: return .rule(try rule(name))
        }
    }

    private mutating func pair() throws(ScenarioError) -> (Int, Int, bothWays: Bool) {
        let (from, to, bothWays) = try link()
        guard let from, let to, from != to else {
            throw syntaxError("a link joins two different nodes")
        }
        return (from, to, bothWays)
    }

    private mutating func partition() throws(ScenarioError) -> FaultAction {
        let side = accept("nobody") ? [] : try hosts()
        try expect("|", "partition node1 | node2 node3, or partition node1 | rest")
        if !accept("rest") {
            let others = try hosts()
            guard (side + others).sorted() == Array(0..<nodes) else {
                throw syntaxError(
                    "a partition has each node on one side: partition node1 | node2 node3; a node"
                        + " that reaches both sides needs cuts: cut node1<->node2")
            }
        }
        let noticed = accept("noticed")
        return .partition(side, noticed: noticed, lasting: try lasting())
    }

    private mutating func rule(_ name: Substring) throws(ScenarioError) -> MessageRule {
        let kind: MessageKind = try choice("a kind of message")
        let (from, to, bothWays) = try link(anyAllowed: true)
        if bothWays { throw syntaxError("a rule is for one direction: node1->node2, any->any") }
        var rule = MessageRule(effect: .drop, kind: kind, from: from, to: to)
        if name == "delay" {
            try expect("by", "delay append node1->node2 by 2s")
            rule.effect = .delay(try interval())
        } else if name == "duplicate" {
            try expect("after", "duplicate voteResponse node1->node2 after 20ms")
            rule.effect = .duplicate(try interval())
        }
        if accept("skip") { rule.skip = try count("skip", 1...1_000_000) }
        if accept("next") { rule.count = try count("next", 1...1_000_000) }
        rule.lasting = try lasting()
        return rule
    }

    // MARK: Processes and disks

    private mutating func ambush() throws(ScenarioError) -> FaultAction {
        let host = try host()
        let kind: StepKind = try choice("a kind of step")
        let after = accept("after") ? try count("after", 0...1_000_000) : 0
        let last: LastEffects =
            accept("effects") ? try choice("which effects it performs") : .drawn
        return .ambush(host, kind, after: after, last, try loss(), downtime: try lasting())
    }

    private mutating func disk(_ name: Substring) throws(ScenarioError) -> FaultAction {
        switch name {
        case "slow":
            guard accept("disk") else {
                let host = try host()
                try expect("by", "slow node1 by 2ms for 3s")
                let step = try interval()
                return .slowNode(host, step: step, lasting: try length())
            }
            let host = try host()
            try expect("times", "slow disk node1 times 20 for 3s")
            let factor = try count("times", 1...1_000_000)
            return .slowDisk(host, factor: factor, lasting: try length())
        case "stall":
            try expect("disk", "stall disk node1 for 2s")
            return .stallDisk(try host(), lasting: try length())
        case "fail":
            try expect("sync", "fail sync node1")
            return .failSync(try host(), downtime: try lasting())
        default:
            try expect("disk", "fill disk node1")
            return .fillDisk(try host(), downtime: try lasting())
        }
    }
}
