// The commands for the cache and the registers, as in drivers/value_commands.py.

import Foundation
import ParleyClient

extension Parley {
    /// Runs a command whose name begins with `cache.` or `registers.`.
    func runOnValues(_ command: JSON) async throws -> JSON {
        let (key, prefix) = (command["key"].string ?? "", command["prefix"].string ?? "")
        let keys = command["keys"].array?.map { $0.string! } ?? []
        let (ttl, evictable) = (command["ttl"].double, command["evictable"] == true)
        let (value, asBytes) = (command["value"], command["bytes"] == true)
        switch command["do"].string! {
        case "cache.set": return json(try await set(key, value, command))
        case "cache.set_at_once":
            try await withThrowingDiscardingTaskGroup { group in
                for key in keys { group.addTask { _ = try await set(key, value, command) } }
            }
        case "cache.entry":
            guard asBytes else { return describe(try await cache.entry(key), { $0 }) }
            return describe(try await cache.entry(key, as: Data.self), tagged)
        case "cache.get_many":
            guard asBytes else { return .object(try await cache.getMany(keys)) }
            return .object(try await cache.getMany(keys, as: Data.self).mapValues(tagged))
        case "cache.set_many":
            let values = command["values"].object!.mapValues(\.stored)
            if let bytes = values as? [String: Data] {
                try await cache.setMany(bytes, ttl: ttl, evictable: evictable)
            } else {
                try await cache.setMany(command["values"].object!, ttl: ttl, evictable: evictable)
            }
        case "cache.load":
            return tagged(
                try await cache.load(key, ttl: ttl, evictable: evictable) { value.stored as! Data })
        case "cache.batch":
            try await batch([
                operation("cache.set_bytes", key, body: value.stored, parameters: ["ttl": ttl!]),
                operation("cache.delete_prefix", parameters: ["prefix": prefix]),
                operation("register.delete", key),
            ])
        case "cache.increment":
            return json(try await cache.increment(key, ifExists: command["if_exists"] == true))
        case "cache.touch": return json(try await cache.touch(key, ttl: ttl))
        case "cache.delete": return .bool(try await cache.delete(key))
        case "cache.delete_many": return json(try await cache.deleteMany(keys))
        case "cache.delete_prefix": try await cache.deletePrefix(prefix)
        case "cache.keys": return try await collect(cache.keys(prefix)) { .string($0) }
        case "registers.delete":
            return json(try await registers.delete(key, version: command["version"].int))
        case "registers.items":
            return try await collect(registers.items(prefix)) { [.string($0), .string($1.value)] }
        default: try await watch(command, key: key, prefix: prefix)
        }
        return .null
    }

    private func set(_ key: String, _ value: JSON, _ command: JSON) async throws -> Int {
        try await cache.set(
            key, value.stored, ttl: command["ttl"].double, evictable: command["evictable"] == true,
            keepTTL: command["keep_ttl"] == true, ifExists: command["if_exists"] == true)
    }

    private func watch(_ command: JSON, key: String, prefix: String) async throws {
        switch command["do"].string! {
        case "cache.watch" where command["bytes"] == true:
            try await follow(cache.watch(key, as: Data.self), command) {
                $0.map { tagged($0.data) } ?? .null
            }
        case "cache.watch": try await follow(cache.watch(key), command) { $0?.data ?? .null }
        case "cache.watch_prefix":
            try await follow(cache.watchPrefix(prefix), command) { .object($0.mapValues(\.data)) }
        case "registers.watch": try await follow(registers.watch(key), command) { json($0?.value) }
        case "registers.watch_prefix":
            try await follow(registers.watchPrefix(prefix), command) { json($0.mapValues(\.value)) }
        case let other: fatalError("unknown command \(other)")
        }
    }

    private func follow<State>(
        _ watch: Watch<State>, _ command: JSON, _ describe: @escaping @Sendable (State) -> JSON
    ) async throws {
        let loop = Task {
            var count = 0
            for try await state in watch {
                emit(["state": describe(state)])
                count += 1
                if count == command["count"].int { break }
            }
        }
        if let path = command["close_at"].string {
            try await waitForFile(path)
            await close()
        }
        if let path = command["cancel_at"].string {
            try await waitForFile(path)
            loop.cancel()
        }
        try await loop.value
    }
}

extension JSON {
    /// The value that a command means.
    fileprivate var stored: any Encodable & Sendable {
        guard let text = self["base64"].string else { return self }
        return Data(base64Encoded: text)!
    }
}

private func tagged(_ bytes: Data) -> JSON { ["base64": .string(bytes.base64EncodedString())] }

private func describe<Value>(_ entry: Parley.Cache.Entry<Value>?, _ show: (Value) -> JSON) -> JSON {
    entry.map { [show($0.data), json($0.version), json($0.ttl)] } ?? .null
}
