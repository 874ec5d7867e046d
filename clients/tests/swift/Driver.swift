// Runs the commands of the shared tests: one JSON object on each line, and one result for each.

import Foundation
import ParleyClient
import Synchronization

func drive(options text: String) async throws {
    let options = try JSONDecoder().decode(JSON.self, from: Data(text.utf8))
    var driver = Driver(parley: makeClient(options))
    while let line = readLine() {
        let command = try JSONDecoder().decode(JSON.self, from: Data(line.utf8))
        do {
            emit(["ok": try await driver.run(command)])
        } catch {
            let failure = error as? ParleyError
            let kind = failure.flatMap { $0.kind == .other ? nil : $0.kind.rawValue } ?? "other"
            emit([
                "error": .string(kind), "status": failure?.status.map(JSON.int) ?? .null,
                "reason": json(failure?.reason), "detail": "\(error)",
                "restriction": details(
                    failure?.restrictedAt, failure?.restrictedUntil, failure?.restrictionReason),
            ])
        }
    }
    await driver.parley.close()
}

func emit(_ line: JSON) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }

/// The length of a restriction in seconds, and its reason.
func details(_ at: Date?, _ until: Date?, _ reason: String?) -> JSON {
    guard let at else { return .null }
    return [json(until.map { Int($0.timeIntervalSince(at).rounded()) }), json(reason)]
}

private let tokenFetches = Mutex(0)

private func makeClient(_ options: JSON) -> Parley {
    let timeout = options["timeout"].double ?? 30
    guard let tokens = options["tokens"].array else {
        return Parley(options["addresses"].string, timeout: timeout)
    }
    return Parley(
        token: {
            tokenFetches.withLock { count in
                count += 1
                return tokens[min(count, tokens.count) - 1].string!
            }
        }, reuseToken: options["reuse"] == true, timeout: timeout)
}

private struct Driver {
    let parley: Parley
    var room: Parley.Room?
    var signals: Parley.Signals?
    var inbox: Parley.LiveInbox?

    private func nextEvent() async throws -> JSON {
        func describe(_ kind: JSON, _ message: Parley.Message) -> JSON {
            [kind, .int(message.sequence), .bool(message.gap)]
        }
        for try await event in room!.events {
            if case .message(let message) = event { return describe("message", message) }
            if case .edited(let message) = event { return describe("edited", message) }
            if case .deleted(let message) = event { return describe("deleted", message) }
        }
        return .null
    }

    mutating func run(_ command: JSON) async throws -> JSON {
        func string(_ field: String) -> String { command[field].string! }
        if let queue = command["queue"].string { return try await parley.run(command, on: queue) }
        if string("do").contains(".") { return try await parley.runOnValues(command) }
        switch string("do") {
        case "get": return try await parley.cache.get(string("key")) ?? .null
        case "set":
            return .int(
                try await parley.cache.set(
                    string("key"), command["value"], version: command["version"].int))
        case "create_all":
            try await withThrowingDiscardingTaskGroup { [parley] group in
                for key in command["keys"].array! {
                    group.addTask { try await parley.cache.set(key.string!, 1, version: 0) }
                }
            }
        case "load": return try await parley.load(command)
        case "increment":
            return .int(
                try await parley.cache.increment(
                    string("key"), by: command["by"].int ?? 1, ttl: command["ttl"].double))
        case "call": try await parley.call(string("route"), command["name"].string)
        case "lock":
            let (ttl, shared) = (command["ttl"].double ?? 30, command["shared"] == true)
            return .int(
                try await parley.lock(
                    string("name"), ttl: ttl, wait: command["wait"].double, shared: shared,
                    keep: command["keep"].double
                ) { $0.fence })
        case "join":
            let (name, user) = (string("room"), string("user"))
            let position = command["position"].string
            if let create = command["create"].bool {
                room = parley.room(name, user: user, position: position, create: create)
            } else {
                room = parley.room(
                    name, user: user, position: position, since: command["since"].int,
                    revision: command["revision"].int, history: command["history"].int)
            }
            try await room!.join()
        case "position": return await room!.position.map(JSON.string) ?? .null
        case "event": return try await nextEvent()
        case "say":
            return .int(
                try await room!.send(string("text"), markRead: command["mark_read"] == true))
        case "next": return .string(try await room!.take(1)[0].content)
        case "rooms": return .array(try await parley.rooms().map { .string($0.name) })
        case "upload":
            return .string(
                try await parley.upload(
                    Data(string("text").utf8), name: command["name"].string,
                    room: command["room"].string ?? Parley.noRoom, user: command["user"].string))
        case "upload_file": return try await parley.uploadFile(command)
        case "download_to":
            // In a task of its own, which it may cancel.
            return try await Task { [parley] in try await parley.downloadTo(command) }.value
        case "all_images": return try await collect(parley.allImages()) { json($0.id) }
        case "upload_times":
            return try await collect(parley.images(owner: string("owner"))) {
                json($0.uploadedAt?.timeIntervalSince1970)
            }
        case "fetches": return .int(tokenFetches.withLock { $0 })
        case "download":
            return .string(String(decoding: try await parley.download(string("id")), as: UTF8.self))
        case "download_file":
            let file = try await parley.downloadFile(string("id"))
            return [
                json(file.name), json(file.type),
                json(String(decoding: file.content, as: UTF8.self)),
            ]
        case "images":
            return try await collect(parley.images(owner: string("owner"))) {
                [json($0.id), json($0.name), json($0.length), json($0.complete), json($0.roomID)]
            }
        default: return try await runInChat(command)
        }
        return .null
    }

    private mutating func runInChat(_ command: JSON) async throws -> JSON {
        func string(_ field: String) -> String { command[field].string! }
        let chat = parley.chat
        switch string("do") {
        case "create_private":
            let roles = command["roles"].object ?? [:]
            let room = try await chat.createRoom(
                string("name"), creator: "ann", isPrivate: true,
                users: command["users"].array?.compactMap(\.string) ?? [],
                roles: roles.compactMapValues { $0.string.flatMap(Parley.Role.init) })
            return .string(room.id)
        case "add_user":
            let role = command["role"].string.flatMap(Parley.Role.init)
            try await chat.addUser(string("room"), string("user"), role: role)
        case "roles": return json(try await chat.roles(string("room")).mapValues(\.rawValue))
        case "close": try await chat.closeRoom(string("room"))
        case "reopen": try await chat.reopenRoom(string("room"))
        case "publish":
            return json(
                try await chat.publish(
                    string("room"), user: string("user"), string("text"),
                    markRead: command["mark_read"] == true))
        case "inbox":
            let page = try await chat.inbox(
                user: string("user"), prefix: string("prefix"), limit: 2,
                after: command["after"].string)
            let states: [JSON] = page.rooms.map {
                [json($0.id), json($0.unreadCount), json($0.role.rawValue), json($0.closed)]
            }
            let last = page.rooms.map(\.lastMessage?.content)
            return ["rooms": .array(states), "last": json(last), "next": json(page.next)]
        case "listen":
            signals = chat.signals(user: string("user"), readPositions: true)
            try await signals!.listen()
        case "heard":
            let signal = try await signals!.makeAsyncIterator().next()!
            guard let moved = signal.position else { return json(signal.name) }
            return [json(moved.roomID), json(moved.sequence), json(moved.unreadCount)]
        default: return try await runInPublicRoom(command)
        }
        return .null
    }

    private mutating func runInPublicRoom(_ command: JSON) async throws -> JSON {
        let (id, user) = (command["room"].string ?? "", command["user"].string ?? "")
        let chat = parley.chat
        let (duration, reason) = (command["duration"].double, command["reason"].string)
        switch command["method"].string ?? command["do"].string! {
        case "subscribe": try await chat.subscribe(id, user)
        case "unsubscribe": try await chat.unsubscribe(id, user)
        case "mute": try await chat.mute(id, user, duration: duration, reason: reason)
        case "ban": try await chat.ban(id, user, duration: duration, reason: reason)
        case "unrestrict": try await chat.unrestrict(id, user)
        case "subscribers":
            return try await collect(chat.subscribers(id)) {
                [
                    json($0.username), json($0.readSequence), json($0.unreadCount),
                    json($0.badgeCount),
                ]
            }
        case "restrictions": return json(try await chat.restrictions(id).mapValues(\.rawValue))
        case "restriction": return json(await room!.restriction?.rawValue)
        case "restricted_users":
            return try await collect(chat.restrictedUsers(id)) {
                let next: JSON? = $0.followedBy.map {
                    [
                        json($0.restriction.rawValue), json($0.restrictedBy),
                        details($0.restrictedAt, $0.restrictedUntil, $0.restrictionReason),
                    ]
                }
                return [
                    json($0.username), json($0.revoked), json($0.restriction?.rawValue),
                    json($0.restrictedBy),
                    details($0.restrictedAt, $0.restrictedUntil, $0.restrictionReason),
                    next ?? .null,
                ]
            }
        case "details":
            return await details(room!.restrictedAt, room!.restrictedUntil, room!.restrictionReason)
        case "room_details":
            let found = try await chat.getRoom(id, user: user)
            return details(found.restrictedAt, found.restrictedUntil, found.restrictionReason)
        case "badge_counts":
            let users = command["users"].array!.compactMap(\.string)
            return json(try await chat.badgeCounts(users, prefix: command["prefix"].string))
        case "signal": try await room!.signal(command["name"].string!)
        case "delete_message": try await room!.delete(command["sequence"].int!)
        case "follow":
            inbox = chat.liveInbox(user: user)
            try await inbox!.ready()
        case "badges":
            try await inbox!.ready()
            let entries: [JSON] = await inbox!.rooms.map {
                [
                    json($0.unreadCount), json($0.lastReadableMessage?.content),
                    json($0.subscribed), json($0.restriction?.rawValue),
                ]
            }
            return .array([json(await inbox!.badgeCount)] + entries)
        case "inbox_end": for try await _ in inbox! {}
        case let other: fatalError("unknown command \(other)")
        }
        return .null
    }
}

extension Parley {
    fileprivate func uploadFile(_ command: JSON) async throws -> JSON {
        var steps: [[Int]] = []
        let path = command["path"].string!
        let id =
            if let size = command["piece_size"].int {
                try await upload(path, pieceSize: size) { steps.append([$0, $1]) }
            } else {
                try await upload(path) { steps.append([$0, $1]) }
            }
        return [json(id), json(steps)]
    }

    fileprivate func downloadTo(_ command: JSON) async throws -> JSON {
        var steps: [[Int]] = []
        func progress(done: Int, total: Int) {
            steps.append([done, total])
            if command["cancel"] == true { withUnsafeCurrentTask { $0?.cancel() } }
        }
        let (id, path) = (command["id"].string!, command["path"].string!)
        let info: FileInfo
        if command["stream"] == true {
            let descriptor = open(path, O_WRONLY | O_CREAT, 0o600)
            let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
            info = try await download(id, to: file, progress: progress)
        } else {
            info = try await download(id, to: path, progress: progress)
        }
        return [json(info.name), json(info.type), json(info.length), json(steps)]
    }
}
