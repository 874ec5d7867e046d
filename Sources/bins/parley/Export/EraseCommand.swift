import Glibc
import ProgramKit
import Protocols

/// `parley erase`: revokes a user, and removes the user's data.
enum EraseCommand {
    static let usage = """
        usage: parley erase ISSUER/USER [--issuer URL] [--dry-run | --yes]

        Revokes a user, such as web/ann, removes their messages, images, memberships, subscriptions and
        read positions for good, and says what remains. If the user is present in a public room, a ban
        of one second ends that. It reads every room, and touches no job or value. It first shows what
        it has found, and asks for confirmation. After an interruption, repeat the command.

          --issuer URL   the part of ISSUER/USER that is the issuer, if that is a URL with a path
          --dry-run      only show what would be removed
          --yes          do not ask; required without a terminal

        The token must list write moderate*:, image*: and node*:. A dry run needs only read moderate*:
        and image*:. --json prints the counts.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        var name = String?.none
        var issuer = String?.none
        var isDryRun = false
        var isConfirmed = false
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch argument {
            case "--dry-run": isDryRun = true
            case "--issuer": issuer = try arguments.value(of: argument)
            case "--yes": isConfirmed = true
            case _ where argument.hasPrefix("-") || name != nil: return false
            default: name = argument
            }
            return true
        }
        guard let name else { throw UsageError("erase expects ISSUER/USER, such as web/ann") }
        let given = try UserName(name, issuer: issuer)
        guard isDryRun || isConfirmed || isatty(STDIN_FILENO) == 1 else {
            throw UsageError("there is no terminal to confirm on; pass --yes or --dry-run")
        }
        let cluster = DataClient(nodes)
        _ = try cluster.get("/rooms?limit=1")
        let user = try given.resolved(in: cluster)
        let token = try TokenCheck(nodes)
        guard isDryRun || !token.callers.contains(where: user.owners.contains) else {
            throw DataError("this command's own token belongs to \(user.caller); use another")
        }
        try token.require(
            read: isDryRun ? ["moderate", "image"] : [],
            write: isDryRun ? [] : ["moderate", "image", "node"])

        if !isDryRun, !isConfirmed, try !confirm(user, in: cluster) {
            throw DataError("nothing was changed")
        }
        // First, so that the user adds nothing to a room that has already been read.
        if !isDryRun { _ = try cluster.post("/access/revoked/\(pathSegment(user.caller))") }
        let eraser = Eraser(user, in: cluster, isDryRun: isDryRun)
        do { try eraser.run() } catch {
            if !isDryRun { Output.error("parley: the erasure is unfinished; repeat the command") }
            throw error
        }
        warn(about: eraser, user)
        let result =
            isDryRun
            ? "Would revoke \(user.caller), and remove \(eraser.summary)."
            : "Revoked \(user.caller), and removed \(eraser.summary)."
        Output.line(nodes.isJSON ? json(of: eraser) : "\(result)\n\n\(remains(of: eraser, user))")
        return 0
    }

    private static func confirm(_ user: UserName, in cluster: DataClient) throws -> Bool {
        let preview = Eraser(user, in: cluster, isDryRun: true)
        try preview.run()
        warn(about: preview, user)
        Output.error(
            """
            This revokes \(user.caller), and removes \(preview.summary) for good.
            It affects everybody who chats as '\(user.name)'.
            Type yes to continue:
            """)
        return readLine()?.split(whereSeparator: \.isWhitespace) == ["yes"]
    }

    private static func warn(about eraser: Eraser, _ user: UserName) {
        if eraser.isUnknown {
            Output.error(
                "parley: nothing of \(user.caller) was found; check the spelling. "
                    + "parley access allow lifts a mistaken revocation")
        }
        if let namesake = eraser.namesake {
            Output.error(
                "parley: \(Output.sanitized(namesake)) has the same name in chat, and keeps its "
                    + "tokens and images; check the issuer")
        }
    }

    private static func remains(of eraser: Eraser, _ user: UserName) -> String {
        """
        What remains:
        - The name: in the revocation, as the author of \(Progress.count(eraser.authored, "deleted message")), \
        as the creator of \(Progress.count(eraser.created, "room")),
          in changed_by of \(Progress.count(eraser.changed, "message")), \
        as muted or banned in \(Progress.count(eraser.restricted, "room")),
          and in restricted_by of \(Progress.count(eraser.imposed, "restriction")).\(presence(of: eraser))
        - What others wrote about the user, also in the reasons of mutes and bans. Rooms' names,
          descriptions and data, even if they name the user.
        - Images that a backend uploaded for the user under its own name, without parley-user, and those
          uploaded without a token. parley images list shows each image's owner, room and time.
        - All jobs, schedules, sources and values.
        - Copies in earlier backups, exports, clients and other clusters. The nodes' disks keep the
          removed data until their next purge, which is due within 30 minutes.
        - Access for '\(user.name)' of another issuer that shares names with this one, and for anybody if
          the nodes require no tokens.
        """
    }

    /// An item of the list of what remains, after a line break; empty if there is none.
    private static func presence(of eraser: Eraser) -> String {
        guard eraser.remainingPresences > 0 else { return "" }
        return """

            - The user's presence in \(Progress.count(eraser.remainingPresences, "room")), \
            until the connections that have joined are closed.
              A moderator cannot be removed from a private room that does not list them.
            """
    }

    private static func json(of eraser: Eraser) -> String {
        let bytes = JSONWriter.object {
            $0.field("messages", eraser.messages)
            $0.field("images", eraser.images)
            $0.field("memberships", eraser.memberships)
            $0.field("subscriptions", eraser.subscriptions)
            $0.field("read_positions", eraser.positions)
            $0.field("presences", eraser.presences)
            $0.field("remaining_presences", eraser.remainingPresences)
            $0.field("named_in_restrictions", eraser.restricted)
            $0.field("named_in_restricted_by", eraser.imposed)
            $0.field("named_as_author", eraser.authored)
            $0.field("named_as_creator", eraser.created)
            $0.field("named_in_changed_by", eraser.changed)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
