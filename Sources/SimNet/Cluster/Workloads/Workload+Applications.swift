// The clients that store much: a long history, a bot's edited answers, a backlog of jobs, and values.
extension Workload {
    static func pipelines(
        from first: Int, _ run: Options, _ nodes: [NodeID], _ seed: UInt64
    ) -> [SimClient] {
        let simulation = ServiceSimulation(Queues.number, PipelineWorkload.self)
        return (first..<first + run.load.pipelines).map { number in
            var options = WorkloadOptions()
            options.keys = ["pipeline \(number)", "successors \(number)"]
            options.thinkTime = .milliseconds(150)
            options.maxOperations = run.load.operations
            options.pace = run.load.pace
            options.timeout = run.load.clientTimeout(options.timeout)
            options.fillBytes = run.limits.stateBytes
            options.usesSession = false
            options.fillsDisk = run.disks.areSmall
            return .service(
                ServiceClient(
                    simulation, id: ClientID(number), nodes: nodes, options: options,
                    prng: Stream.client(number).prng(seed)))
        }
    }

    static func applications(
        from first: Int, _ run: Options, _ nodes: [NodeID], _ seed: UInt64
    ) -> [SimClient] {
        let load = run.load
        let rooms = ServiceSimulation(Chat.number, ArchiveWorkload.self)
        let jobs = ServiceSimulation(Queues.number, BacklogWorkload.self)
        let values = ServiceSimulation(Cache.number, FillWorkload.self)
        var kinds = [
            (name: "archive", bytes: load.archiveBytes, simulation: rooms),
            (name: "bot", bytes: load.streamBytes, simulation: rooms),
            (name: "backlog", bytes: load.backlogBytes, simulation: jobs),
        ]
        kinds += (0..<4).map { ("fill\($0)", load.fillBytes / 4, values) }
        let pages = ServiceSimulation(Cache.number, CrawlerWorkload.self)
        kinds += (0..<2).map { ("crawler\($0)", load.crawlBytes * 2, pages) }
        return zip(first..., kinds.filter { $0.bytes > 0 }).map { number, kind in
            let think = Interval.milliseconds(kind.name.hasPrefix("fill") ? 800 : 200)
            return client(number, kind.simulation, think: think, run, nodes, seed) { options in
                options.tag = kind.name
                options.keys = ["\(kind.name) 0", "\(kind.name) 1"]
                options.fillBytes = kind.bytes
                options.editsEveryMessage = kind.name == "bot"
                // As one caller, they share a work budget and a part of the reserve.
                options.user = run.limits.callerConnections == 0 ? "application" : kind.name
                options.isSoleCaller = false
            }
        }
    }
}
