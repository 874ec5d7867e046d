/// Draws the clients of a world.
public enum Workload {
    /// The clients of a seed: 2 to 6 that chat in 1 to 3 rooms, 2 to 6 that use the services, and
    /// up to 3 guests, who create and delete rooms. With a `Load.focus`, only those of its kinds.
    ///
    /// Together they send 6 to 18 requests per second, so that a minute takes about ten thousand
    /// steps of three nodes.
    static func draw(
        _ options: Options, _ plan: Plan = Plan(), seed: UInt64, codecs: ByteCodecs? = nil
    ) -> [SimClient] {
        var clients = drawClients(options, plan, codecs, seed: seed)
        clients += watchers(of: clients, options, seed)
        // The libraries need a cluster of their own release, and send calls only over HTTP.
        guard options.load.usesLibraries, !options.upgrades else { return clients }
        return clients.map {
            guard case .service(var client) = $0, $0.speaksHTTP || !options.bytes else {
                return $0
            }
            client.actAsLibrary()
            return .service(client)
        }
    }

    private static func drawClients(
        _ options: Options, _ plan: Plan, _ codecs: ByteCodecs?, seed: UInt64
    ) -> [SimClient] {
        var prng = Stream.load.prng(seed)
        let nodes = (1...options.nodes).map { NodeID(UInt32($0)) }
        var clients: [SimClient] = []
        for number in 0..<options.load.scripted {
            clients.append(
                raw(number, plan, options, codecs) ?? scripted(number, plan, nodes, seed))
        }
        if options.load.only?.isEmpty == true { return clients }
        if options.load.pipelines > 0 {
            return clients + pipelines(from: clients.count, options, nodes, seed)
        }
        if options.load.crowd > 0 { return clients + crowd(options.load, nodes, seed) }
        let pauses = !options.ablation.excludes(.slowReader)
        clients += draw(
            prng: &prng, nodes: nodes, load: options.load, pauses: pauses,
            erratic: options.erraticChat, isByteMode: options.bytes,
            keysOutlastRun: options.keysOutlastRun
        ) {
            Stream.client($0).prng(seed)
        }
        // Images are not uploaded over WebSocket.
        let speaksHTTP = options.load.speaksHTTP
        let uploaders =
            options.load.focus.contains(.images)
            ? prng.int(in: 2..<5) : options.load.focus.isEmpty && prng.chance(1, in: 3) ? 1 : 0
        for _ in 0..<uploaders where (!options.bytes || speaksHTTP) && options.load.stretch == 1 {
            var settings = ImageClient.Settings(options.limits, options.state)
            settings.speaksHTTP = speaksHTTP
            settings.packsRemovals = options.load.combinesRequests
            settings.timeout = options.load.clientTimeout(settings.timeout)
            settings.hasRivals = uploaders > 1
            settings.maxTasks = options.load.operations
            clients.append(
                .images(
                    ImageClient(
                        id: ClientID(clients.count), nodes: nodes, settings: settings,
                        prng: Stream.client(clients.count).prng(seed))))
        }
        if options.load.tokens {
            clients += callers(from: clients.count, options, nodes, seed)
        }
        if options.load.lagPeriod > .zero {
            clients.append(BallastWorkload.client(clients.count, options.load, nodes, prng.split()))
        }
        if options.load.usesSources {
            clients += sourceAndKeyClients(from: clients.count, options, nodes, seed, &prng)
        }
        if options.load.followsUploads {
            clients.append(
                client(
                    clients.count, uploadJobSimulation, think: .milliseconds(400), options, nodes,
                    seed
                ) { _ in })
        }
        // Without a focus, half of the service clients are operators already.
        if options.load.replacementAt > .zero
            || options.load.changesMembers && !options.load.focus.isEmpty
        {
            clients += serviceSimulations.filter { $0.service == Members.number }.map {
                // Changes of members take as long at any pace.
                let think = options.load.clientTimeout(.milliseconds(300))
                return client(clients.count, $0, think: think, options, nodes, seed) { _ in }
            }
        }
        return clients + applications(from: clients.count, options, nodes, seed)
    }

    /// A further client of a service, whose drawn options `adjust` may change.
    static func client(
        _ number: Int, _ simulation: ServiceSimulation, think: Interval, _ run: Options,
        _ nodes: [NodeID], _ seed: UInt64, adjust: (inout WorkloadOptions) -> Void
    ) -> SimClient {
        var prng = Stream.client(number).prng(seed)
        var options = workloadOptions(think * run.load.stretch, run.load, &prng)
        options.keysOutlastRun = run.keysOutlastRun
        adjust(&options)
        options.speaksHTTP = run.load.speaksHTTP && simulation.speaksHTTP && !options.usesSession
        let packs = run.load.combinesRequests || options.fillBytes > 0
        return .service(
            ServiceClient(
                packs ? simulation.packing : simulation, id: ClientID(number), nodes: nodes,
                options: options, prng: prng.split()))
    }

    static let workers = (0..<4).map { "worker\($0)" }

    /// Two clients each of two of the three workloads.
    private static func sourceAndKeyClients(
        from first: Int, _ run: Options, _ nodes: [NodeID], _ seed: UInt64, _ prng: inout Prng
    ) -> [SimClient] {
        var kinds = sourceAndKeySimulations
        kinds.remove(at: prng.pick([0, 1, 1, 2]))
        return workers.enumerated().map { index, user in
            client(first + index, kinds[index % 2], think: .milliseconds(400), run, nodes, seed) {
                $0.user = user
            }
        }
    }

    /// A client that only follows orders. They decide whether it chats, changes the members or
    /// uses registers.
    private static func scripted(
        _ number: Int, _ plan: Plan, _ nodes: [NodeID], _ seed: UInt64
    ) -> SimClient {
        let prng = Stream.client(-1 - number).prng(seed)
        let rooms = plan.rooms(of: number)
        guard rooms.isEmpty else {
            return .chat(
                ChatClient(
                    id: ClientID(number), nodes: nodes,
                    settings: .scripted(tag: "s\(number)", rooms: rooms), prng: prng))
        }
        var options = WorkloadOptions()
        options.isScripted = true
        options.usesSession = false
        options.tag = "s\(number)"
        let members = serviceSimulations.first { $0.service == Members.number }
        return .service(
            ServiceClient(
                (plan.isOperator(number) ? members : nil) ?? serviceSimulations[0],
                id: ClientID(number), nodes: nodes, options: options,
                prng: prng))
    }

    /// Clients that only chat, each in a room of twenty, about every 5 seconds.
    private static func crowd(_ load: Load, _ nodes: [NodeID], _ seed: UInt64) -> [SimClient] {
        (0..<min(load.crowd, maxCrowd)).map { number in
            var prng = Stream.client(number).prng(seed)
            var settings = ChatClient.Settings()
            settings.rooms = ["\(load.rooms) \(number / 20)"]
            settings.thinkTime = drawThinkTime(.seconds(5), &prng)
            settings.invalidChance = 0
            settings.maxActions = load.operations
            return .chat(
                ChatClient(
                    id: ClientID(number), nodes: nodes, settings: settings, prng: prng.split()))
        }
    }

    /// Clients for live nodes: four that chat, and three of each service. The names of everything
    /// that they create begin with `tag`, because the cluster may have other users.
    public static func live(nodes: [NodeID], tag: String, seed: UInt64) -> [SimClient] {
        var prng = Prng(seed: seed)
        var clients: [SimClient] = []
        for _ in 0..<4 {
            var settings = chatSettings(
                (0..<2).map { "\(tag) room \($0)" }, .milliseconds(100), &prng)
            settings.tag = "\(tag).\(clients.count)"
            // The connection of a real client is always read.
            settings.pauseChance = 0
            clients.append(
                .chat(
                    ChatClient(
                        id: ClientID(clients.count), nodes: nodes, settings: settings,
                        prng: prng.split())))
        }
        // The cluster may be too old for bulks.
        for simulation in serviceSimulations
        where simulation.service != Members.number && simulation.service != Bulk.service {
            for _ in 0..<3 {
                var options = WorkloadOptions()
                options.keys = (0..<2).map { "\(tag).k\($0)" }
                options.tag = "\(tag).\(clients.count)"
                options.thinkTime = .milliseconds(100)
                options.mayMeetOldNodes = true
                options.usesSession = prng.chance(3, in: 4)
                clients.append(
                    .service(
                        ServiceClient(
                            simulation, id: ClientID(clients.count), nodes: nodes, options: options,
                            prng: prng.split())))
            }
        }
        return clients
    }

    static let maxCrowd = 1_000

    /// The maximum number of drawn clients, not counting a crowd.
    public static let maxClients = 40

    /// The clients of a seed, for these nodes.
    public static func draw(prng: inout Prng, nodes: [NodeID]) -> [SimClient] {
        let base = prng.next()
        return draw(prng: &prng, nodes: nodes, load: Load()) {
            Stream.client($0).prng(base)
        }
    }

    /// Each client has its own random stream, so that removing one changes nothing for the others.
    private static func draw(
        prng: inout Prng, nodes: [NodeID], load: Load, pauses: Bool = true,
        erratic: ChatClient.ErraticOptions? = nil, isByteMode: Bool = false,
        keysOutlastRun: Bool = false,
        stream: (Int) -> Prng
    ) -> [SimClient] {
        let focused = serviceSimulations.indices.filter {
            load.focus.contains(.service(serviceSimulations[$0].service))
        }
        let fewest = load.hasHotSpot ? 6 : load.hasChatUpdates ? 4 : 2
        let chats = load.focus.isEmpty || load.focus.contains(.chat) ? prng.int(in: fewest..<7) : 0
        let fewestUsers = load.hasHotSpot && chats == 0 ? 6 : 2
        let users = load.focus.isEmpty || !focused.isEmpty ? prng.int(in: fewestUsers..<7) : 0
        let rate = Int64(prng.int(in: load.focus.isEmpty ? 6..<19 : 5..<13))
        let think = Interval.seconds(load.stretch) * Int64(chats + users) / rate
        let (rooms, keys) = drawNames(load, &prng)
        var clients: [SimClient] = []
        for number in 0..<chats {
            var prng = stream(number)
            var settings = chatSettings(rooms, think, &prng)
            // Some clients send a few messages and then only listen.
            let operations = prng.chance(1, in: 8) ? prng.int(in: 1..<10) : .max
            settings.maxActions = min(operations, load.operations)
            apply(load, to: &settings, number: number, think: think)
            if !pauses { settings.pauseChance = 0 }
            if number == 1 { settings.erratic = erratic }
            if load.hasChatUpdates {
                // Client 2 is a backend, and clients 3 and 5 are followers.
                settings.otherUsers = [3, 1, 5].map { "user\(load.sharesUsers ? $0 / 2 : $0)" }
                settings.isFollower = number == 3 || number == 5
                if number == 2 {
                    clients.append(
                        backend(
                            number, "backend", beside: settings, nodes, load,
                            isByteMode: isByteMode, &prng))
                    continue
                }
            }
            clients.append(
                .chat(
                    ChatClient(
                        id: ClientID(number), nodes: nodes, settings: settings,
                        prng: prng.split())))
        }
        let kinds = drawServices(focused, clients: chats + users, load, &prng)
        for number in chats..<chats + users {
            var prng = stream(number)
            var options = workloadOptions(think, load, &prng)
            options.keys = keys
            options.keysOutlastRun = keysOutlastRun
            // Requests over HTTP have no session numbers.
            let simulation = serviceSimulations[kinds[(number - chats) % kinds.count]]
            options.speaksHTTP = load.speaksHTTP && simulation.speaksHTTP && !options.usesSession
            clients.append(
                .service(
                    ServiceClient(
                        load.combinesRequests ? simulation.combining : simulation,
                        id: ClientID(number), nodes: nodes, options: options, prng: prng.split())))
        }
        let guests = drawGuestCount(load, &prng)
        for number in clients.count..<clients.count + guests {
            clients.append(
                guest(
                    number, "guest\(number)", in: (0..<2).map { "\(load.rooms) guests \($0)" },
                    nodes, load, pauses: pauses, stream: stream(number)))
        }
        return clients
    }

    private static func apply(
        _ load: Load, to settings: inout ChatClient.Settings, number: Int, think: Interval
    ) {
        settings.timeout = load.clientTimeout(settings.timeout)
        if load.hasBursts { settings.burstPeriod = think }
        if load.hasChatBursts {
            settings.burstChance = 200
            settings.maxBurstSize = 32
        }
        if load.sharesUsers { settings.user = "user\(number / 2)" }
        settings.sharesMessageIDs = load.sharesMessageIDs
    }

    /// The services that clients use, as indices of `serviceSimulations`.
    private static func drawServices(
        _ focused: [Int], clients: Int, _ load: Load, _ prng: inout Prng
    ) -> [Int] {
        // Registers and one more service, so that each has several clients.
        var other = 1 + clients % (serviceSimulations.count - 1)
        if load.changesMembers {
            other = serviceSimulations.firstIndex { $0.service == Members.number } ?? other
        }
        // Or only that service, because more clients of one service produce more conflicts.
        var kinds = prng.chance(1, in: 2) && !load.changesMembers ? [other] : [0, other]
        if !focused.isEmpty { kinds = focused }
        return kinds
    }

    private static func workloadOptions(_ think: Interval, _ load: Load, _ prng: inout Prng)
        -> WorkloadOptions
    {
        var options = WorkloadOptions()
        options.timeScale = load.stretch
        options.pace = load.pace
        options.repeatsWithChanges = load.repeatsWithChanges
        options.removesMembers = load.removesMembers
        options.variesSizes = load.variesSizes
        options.isSoleCaller = load.tokens
        options.maxOperations = load.operations
        options.thinkTime = drawThinkTime(think, &prng)
        if load.hasBursts { options.burstPeriod = think }
        options.timeout = load.clientTimeout(.milliseconds(Int64(prng.int(in: 1_000..<7_000))))
        options.usesSession = prng.chance(1, in: 2)
        options.isIrregular = prng.chance(2, in: 3)
        return options
    }

    private static func drawGuestCount(_ load: Load, _ prng: inout Prng) -> Int {
        load.focus.contains(.guests)
            ? prng.int(in: 2..<5)
            : load.focus.isEmpty && prng.chance(1, in: 2) ? prng.int(in: 1..<4) : 0
    }

    private static func drawNames(_ load: Load, _ prng: inout Prng) -> (
        rooms: [String], keys: [String]
    ) {
        let rooms = load.hasHotSpot ? 1 : prng.int(in: 1..<4) + load.extraRooms
        let keys = load.hasHotSpot ? 1 : prng.int(in: 1..<4)
        // The first key decides which kinds of requests the clients favor.
        let first = load.combinesRequests ? prng.int(in: 0..<100_000) : 0
        return ((0..<rooms).map { "\(load.rooms) \($0)" }, (0..<keys).map { "r\(first + $0)" })
    }

    /// A client of short-lived rooms: the creator of a room also deletes it.
    package static func guest(
        _ number: Int, _ tag: String, in rooms: [String], _ nodes: [NodeID], _ load: Load = Load(),
        pauses: Bool = true, erratic: ChatClient.ErraticOptions? = nil, stream: Prng
    ) -> SimClient {
        var prng = stream
        var settings = chatSettings(rooms, .milliseconds(450) * load.stretch, &prng)
        settings.timeout = load.clientTimeout(settings.timeout)
        settings.tag = tag
        settings.deleteChance = 20
        settings.erratic = erratic
        settings.maxActions = load.operations
        if !pauses { settings.pauseChance = 0 }
        return .chat(
            ChatClient(
                id: ClientID(number), nodes: nodes, settings: settings, prng: prng.split()))
    }

    static func chatSettings(
        _ rooms: [String], _ think: Interval, _ prng: inout Prng
    ) -> ChatClient.Settings {
        var settings = ChatClient.Settings()
        // All clients use the first room. Each draws its own choice of the others.
        settings.rooms = rooms.enumerated().filter { $0.offset == 0 || prng.chance(2, in: 3) }
            .map(\.element)
        settings.thinkTime = drawThinkTime(think, &prng)
        settings.timeout = .milliseconds(Int64(prng.int(in: 1_000..<8_000)))
        settings.leaveChance = prng.below(60)
        settings.rejoinChance = prng.below(30)
        settings.invalidChance = prng.chance(1, in: 2) ? prng.below(60) : 0
        settings.resendChance = prng.below(60)
        settings.listChance = prng.below(40)
        settings.reconnectChance = prng.below(20)
        settings.longMessageChance = prng.below(20)
        if prng.chance(1, in: 3) {
            settings.burstChance = prng.below(60)
            settings.maxBurstSize = prng.int(in: 2..<25)
        }
        if prng.chance(1, in: 3) {
            settings.pauseChance = prng.below(60)
            settings.maxPause = .milliseconds(Int64(prng.int(in: 200..<5_000)))
        }
        if prng.chance(1, in: 4) { settings.abandonChance = prng.below(1_000) }
        return settings
    }

    private static func drawThinkTime(_ think: Interval, _ prng: inout Prng) -> Interval {
        prng.interval(from: think / 2, to: think * 3 / 2)
    }
}
