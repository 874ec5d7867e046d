// Makes the calls that history_trial.py asks for, concurrently, with one client.

import Foundation
import ParleyClient
import Synchronization

final class Calls: Sendable {
    private struct Hold {
        let lock: Parley.Lock
        let leave: AsyncStream<Void>.Continuation
        let block: Task<Void, any Error>
    }

    private let parley = Parley()
    private let holds = Mutex<[JSON: Hold]>([:])
    private let output = Mutex(FileHandle.standardOutput)

    func answer(_ command: JSON) async {
        var response = ["caller": command["caller"]]
        do {
            response["result"] = try await perform(command)
        } catch let error as ParleyError {
            response["error"] = .string(error.kind.rawValue)
            response["detail"] = .string(error.description)
        } catch {
            fatalError("\(command): \(error)")
        }
        let line = Data("\(JSON.object(response))\n".utf8)
        output.withLock { $0.write(line) }
    }

    private func perform(_ command: JSON) async throws -> JSON {
        let (caller, key) = (command["caller"], command["key"].string!)
        let (value, version) = (command["value"], command["if_version"].int)
        switch command["do"].string! {
        case "value.get":
            guard let entry = try await parley.cache.entry(key) else { return .null }
            return ["value": entry.data, "version": .int(entry.version)]
        case "value.set":
            return ["version": .int(try await parley.cache.set(key, value, version: version))]
        case "value.delete":
            try await parley.cache.delete(key)
        case "value.increment":
            return ["value": .int(try await parley.cache.increment(key))]
        case "register.get":
            guard let found = try await parley.registers.get(key) else { return .null }
            return ["value": .int(Int(found.value)!), "version": .int(found.version)]
        case "register.set":
            let written = try await parley.registers.set(key, "\(value)", version: version)
            return ["version": .int(written)]
        case "lock.acquire":
            let hold = try await acquire(key, wait: command["wait"].double!)
            holds.withLock { $0[caller] = hold }
            return ["fence": .int(hold.lock.fence)]
        case "lock.commit":
            let write = try parley.operation(
                "register.set", command["register"].string, body: ["value": "\(value)"])
            let hold = holds.withLock { $0[caller]! }
            return ["version": try await hold.lock.commit([write])[0]["version"]]
        case "lock.release":
            let hold = holds.withLock { $0[caller]! }
            hold.leave.finish()
            try await hold.block.value
        case let other: fatalError("unknown command \(other)")
        }
        return .null
    }

    private func acquire(_ name: String, wait: Double) async throws -> Hold {
        let (entered, enter) = AsyncStream.makeStream(of: Parley.Lock.self)
        let (left, leave) = AsyncStream.makeStream(of: Void.self)
        let block = Task { [parley] in
            defer { enter.finish() }
            try await parley.lock(name, wait: wait) { lock in
                enter.yield(lock)
                for await _ in left {}
            }
        }
        for await lock in entered { return Hold(lock: lock, leave: leave, block: block) }
        try await block.value
        fatalError("the block of the lock \(name) has not run")
    }
}

let calls = Calls()
while let line = readLine() {
    let command = try JSONDecoder().decode(JSON.self, from: Data(line.utf8))
    Task.detached { [calls] in await calls.answer(command) }
}
