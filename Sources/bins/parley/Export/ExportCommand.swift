import ProgramKit

/// `parley export`: writes a cluster's data to files that other programs can read.
enum ExportCommand {
    static let usage = """
        usage: parley export DIRECTORY [--rooms PREFIX | --user ISSUER/USER [--issuer URL]]

        Writes rooms with their users, subscriptions, read positions, mutes and bans, and messages,
        images, jobs and schedules as JSON Lines, and each image as a file. DIRECTORY must be new, empty
        or an earlier export, which is replaced once the new one is complete. A complete export has a
        manifest.json; after an interruption, repeat the command.

          --rooms PREFIX       only the rooms whose names begin with PREFIX, and their attachments
          --user ISSUER/USER   only this user's data, from all rooms
          --issuer URL         the part of ISSUER/USER that is the issuer, if that is a URL with a path

        The token must list read moderate*: and image*:, and write queue*: to see jobs. --user needs
        only the first two, and --rooms only read moderate*:PREFIX. --json prints the manifest.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        var path: String?
        var selections = [Exporter.Selection]()
        var users = [String]()
        var issuer = String?.none
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--rooms":
                let prefix = try arguments.value(of: argument)
                // An unset variable must not give away every room.
                guard !prefix.isEmpty else { throw UsageError("--rooms expects a prefix, not ''") }
                selections.append(.rooms(prefix: prefix))
            case "--user": users.append(try arguments.value(of: argument))
            case "--issuer": issuer = try arguments.value(of: argument)
            case _ where argument.hasPrefix("-") || path != nil: return false
            default: path = argument
            }
            return true
        }
        guard let path, !path.isEmpty else { throw UsageError("export expects a directory") }
        guard issuer == nil || !users.isEmpty else { throw UsageError("--issuer needs --user") }
        for name in users { selections.append(.user(try UserName(name, issuer: issuer))) }
        guard selections.count < 2 else { throw UsageError("give --rooms or --user only once") }
        var selection = selections.first ?? .everything

        let cluster = DataClient(nodes, readsAhead: true)
        _ = try cluster.get("/rooms?limit=1")
        let token = try TokenCheck(nodes)
        switch selection {
        case .everything: try token.require(read: ["moderate", "image"], write: ["queue"])
        case .rooms(let prefix): try token.require(read: ["moderate"], prefix: prefix)
        case .user(let user):
            try token.require(read: ["moderate", "image"])
            selection = .user(try user.resolved(in: cluster))
        }

        let directory = try ExportDirectory(path)
        do {
            let exporter = try Exporter(selection, from: cluster, to: directory)
            let manifest = String(decoding: try exporter.run(), as: UTF8.self)
            warn(about: exporter, selection)
            Output.line(nodes.isJSON ? manifest : "Exported \(exporter.summary) to \(path).")
            return 0
        } catch {
            try? directory.removeDraft()
            Output.error("parley: the new export in \(path) is unfinished; repeat the command")
            throw error
        }
    }

    private static func warn(about exporter: Exporter, _ selection: Exporter.Selection) {
        if exporter.vanished > 0 {
            Output.error("Rooms and images that were deleted meanwhile: \(exporter.vanished).")
        }
        guard exporter.isEmpty else { return }
        switch selection {
        case .everything: break
        case .rooms(let prefix):
            Output.error("parley: no room's name begins with '\(prefix)'; there are no wildcards")
        case .user(let user):
            Output.error("parley: nothing of \(user.caller) was found; check the spelling")
        }
    }
}
