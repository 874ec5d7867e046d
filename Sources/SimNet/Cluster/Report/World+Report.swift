// Turns a recorded run into the data of its HTML report. Only reads.
extension World {
    /// Renders the run as a self-contained HTML page.
    ///
    /// The world must have been recorded from its start; see `beginRecording`. Equal runs give
    /// equal bytes.
    ///
    /// - Parameters:
    ///   - command: the command that replays the run.
    ///   - commit: the commit of the sources.
    ///   - template: the page, with `@data@` as the placeholder for the data.
    public func reportPage(command: String, commit: String, template: [UInt8]) -> [UInt8] {
        var data = ReportData(self, command: command, commit: commit)
        return data.page(template: template)
    }
}

extension ReportData {
    /// The world must have a recorder.
    init(_ world: World, command: String, commit: String) {
        guard let recorder = world.recorder else {
            preconditionFailure("the world was not recorded")
        }
        let result = world.result
        self.init(
            recorder.timeline, seed: world.seed, end: world.now, verdict: result.verdict,
            statistics: result.statistics)
        self.command = command
        self.commit = commit
        operations = recorder.operations.all
        options = "\(world.options)"
        digest = result.digest
        clients = world.clients.map {
            switch $0 {
            case .chat: "chat"
            case .service, .raw: "service"
            case .images: "images"
            }
        }
    }
}
