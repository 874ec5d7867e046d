import LiveCodecs
import Protocols

/// Finds a user's data and, except in a dry run, removes it. It writes only where it finds some.
final class Eraser {
    private let user: UserName
    private let cluster: DataClient
    private let isDryRun: Bool
    private var progress = Progress()
    private var roomsRead = 0
    /// Ends the user's memberships.
    private static let briefBan = RestrictionTerms(duration: .seconds(1), reason: "erased")

    // What is removed.
    private(set) var messages = 0
    private(set) var images = 0
    private(set) var memberships = 0
    private(set) var subscriptions = 0
    /// In public rooms. In a private room, the position is part of the membership.
    private(set) var positions = 0
    /// The public rooms that a connection has joined in the user's name. The revocation does not end
    /// a backend's connection, or one with another issuer's token.
    private(set) var presences = 0

    // What remains.
    /// The user's messages, including those that were deleted before.
    private(set) var authored = 0
    /// Other users' messages that name the user in `changed_by`.
    private(set) var changed = 0
    private(set) var created = 0
    /// The rooms in which the user is muted or banned.
    private(set) var restricted = 0
    /// The mutes and bans that the user has imposed as a moderator.
    private(set) var imposed = 0
    /// The private rooms that the user has joined as a moderator, without being on their lists. The
    /// user stays a member of those.
    private(set) var remainingPresences = 0
    /// An owner of images that has the same name at another issuer, which suggests a typo.
    private(set) var namesake: String?

    init(_ user: UserName, in cluster: DataClient, isDryRun: Bool) {
        self.user = user
        self.cluster = cluster
        self.isDryRun = isDryRun
    }

    var isUnknown: Bool {
        let names = [authored, changed, created, restricted, imposed, remainingPresences]
        return (names + [images, memberships, subscriptions, positions, presences])
            .allSatisfy { $0 == 0 }
    }

    var summary: String {
        "\(Progress.count(messages, "message")), \(Progress.count(images, "image")), "
            + "\(Progress.count(memberships, "membership")), "
            + "\(Progress.count(subscriptions, "subscription")), "
            + "\(Progress.count(positions, "read position")) and "
            + "\(Progress.count(presences, "presence")) in public rooms"
    }

    func run() throws {
        try cluster.forEach("rooms", of: "/rooms", erase(in:))
        try user.forEachImage(in: cluster) { image in
            try delete([image.imagePath])
            images += 1
            reportProgress()
        }
        try cluster.forEach("images", of: "/images") { image in
            guard let owner = image.string("owner"), !user.owners.contains(owner),
                owner.utf8.reversed().starts(with: ("/" + user.name).utf8.reversed())
            else { return }
            namesake = owner
        }
    }

    /// A room that is deleted meanwhile has nothing left to erase.
    private func erase(in room: JSONObject) throws {
        if user.matches(room.string("creator_id")) { created += 1 }
        var isListed = false
        _ = try cluster.users(of: room) { name, _ in isListed = isListed || user.matches(name) }
        if isListed {
            try delete(["\(room.roomPath)/users/\(pathSegment(user.name))"])
            memberships += 1
        }
        if room.cell("private") != "true" { try unsubscribe(from: room) }
        // Leaving the list has ended the membership.
        if !isListed { try expel(from: room) }
        _ = try cluster.history(of: room) { lines in
            let page = lines.objects
            let own = page.filter { user.matches($0.string("username")) }
            let paths = own.filter { $0.cell("deleted") != "true" }
                .map { "\(room.roomPath)/messages/\($0.cell("sequence_number"))" }
            try delete(paths)
            messages += paths.count
            authored += own.count
            changed += page.count { user.matches($0.string("changed_by")) }
            reportProgress()
        }
        roomsRead += 1
    }

    /// This also removes the read position of a user who has not subscribed.
    private func unsubscribe(from room: JSONObject) throws {
        func count(_ roster: Roster) throws -> Int {
            var found = 0
            try cluster.forEach(roster, of: room) {
                if user.matches($0.string("username")) { found = 1 }
            }
            return found
        }
        try cluster.forEach(.restricted, of: room) { entry in
            if user.matches(entry.string("username")) { restricted += 1 }
            imposed += entry.restrictions.count { user.matches($0.string("restricted_by")) }
        }
        let subscription = try count(.subscribers)
        let position = try count(.readers)
        guard subscription + position > 0 else { return }
        try delete(["\(room.roomPath)/subscribers/\(pathSegment(user.name))"])
        subscriptions += subscription
        positions += position
    }

    private func expel(from room: JSONObject) throws {
        var isMember = false
        try cluster.members(of: room) { isMember = isMember || user.matches($0) }
        guard isMember else { return }
        guard room.cell("private") != "true" else {
            remainingPresences += 1
            return
        }
        if !isDryRun { try cluster.ban(user.name, from: room, Self.briefBan) }
        presences += 1
    }

    private func delete(_ paths: [String]) throws {
        if !isDryRun { try cluster.delete(paths) }
    }

    private func reportProgress() {
        let verb = isDryRun ? "found" : "removed"
        let text = { "Read \(Progress.count(self.roomsRead, "room")); \(verb) \(self.summary)" }
        progress.report(text())
    }
}
