// Works, locks, chats and uploads until SIGTERM, and prints one JSON object for each result.
// test_trial.py kills and pauses it and the nodes, and checks the output.

import Foundation
import ParleyClient
import Synchronization

enum Program {
    static let isStopping = Atomic(false)
    private static let output = Mutex(FileHandle.standardOutput)

    static func report(_ line: JSON) {
        output.withLock { $0.write(Data("\(line)\n".utf8)) }
    }

    static func report(_ error: ParleyError, in loop: String, id: String) {
        report([
            "failed": "\(loop)", "id": "\(id)", "error": "\(error.kind.rawValue)",
            "detail": "\(error)",
        ])
    }

    static func fail(_ why: String) -> Never {
        FileHandle.standardError.write(Data("\(why)\n".utf8))
        exit(1)
    }
}

struct Trial {
    let name: String
    let parley = Parley()

    func loop(
        _ loop: String, pause: Double, _ step: @escaping @Sendable (String) async throws -> Void
    ) -> Task<Void, Never> {
        Task {
            for number in 1... {
                if Program.isStopping.load(ordering: .relaxed) { return }
                do {
                    try await step("\(name)-\(number)")
                } catch let error as ParleyError {
                    Program.report(error, in: loop, id: "\(name)-\(number)")
                } catch {
                    if error is CancellationError, Task.isCancelled { return }
                    Program.fail("\(loop): \(error)")
                }
                try? await Task.sleep(for: .seconds(pause))
            }
        }
    }

    func send(_ id: String) async throws {
        try await parley.send("trial", ["id": id], attempts: 1000)
        Program.report(["sent": "\(id)"])
    }

    func work(_: String) async throws {
        try await parley.work("trial", concurrency: 4, lease: 3) { job in
            let id = job.data["id"].string ?? ""
            try await Task.sleep(for: .seconds(id.hasSuffix("00") ? 4 : 0.05))
            do {
                try await job.commit([parley.operation("queue.send", "trial-done", body: job.data)])
            } catch let error as ParleyError {
                Program.report(error, in: "work", id: id)
                throw error
            }
            Program.report(["done": "\(id)"])
        }
    }

    func lock(_: String) async throws {
        try await parley.lock("trial", ttl: 3, wait: 10) { lock in
            let count = try await (parley.cache.get("trial-count", as: Int.self) ?? 0) + 1
            try await lock.commit([
                parley.operation("cache.set", "trial-count", body: ["data": count]),
                parley.operation(
                    "queue.send", "trial-fences", body: ["fence": lock.fence, "count": count]),
            ])
            Program.report(["locked": .int(lock.fence), "count": .int(count)])
        }
    }

    func swap(_: String) async throws {
        let entry = try await parley.cache.entry("trial-\(name)", as: Int.self)
        let value = (entry?.data ?? 0) + 1
        try await parley.cache.set("trial-\(name)", value, version: entry?.version ?? 0)
        Program.report(["swapped": .int(value)])
    }

    func upload(_: String) async throws {
        let count = Int.random(in: 1...600_000)
        let bytes = try FileHandle(forReadingAtPath: "/dev/urandom")!.read(upToCount: count)!
        let id = try await parley.upload(bytes, pieceSize: 128 << 10)
        var (low, high) = (1, 0)
        for byte in bytes {
            low = (low + Int(byte)) % 65_521
            high = (high + low) % 65_521
        }
        Program.report(["uploaded": "\(id)", "adler32": .int(high << 16 | low)])
        if try await parley.download(id) != bytes {
            Program.fail("image \(id) has different contents")
        }
    }

    func run() async throws {
        let room = parley.room("trial", user: name)
        let poster = loop("post", pause: 1) { id in
            Program.report(["posted": "\(id)", "sequence": .int(try await room.send(id))])
        }
        let listener = loop("listen", pause: 1) { _ in
            for try await message in room {
                Program.report([
                    "received": "\(message.content)", "sequence": .int(message.sequence),
                    "gap": .bool(message.gap),
                ])
            }
        }
        let worker = loop("work", pause: 1, work)
        let loops = [
            poster, worker, loop("send", pause: 0.5, send), loop("lock", pause: 0.3, lock),
            loop("swap", pause: 0.5, swap), loop("upload", pause: 5, upload),
        ]
        while !Program.isStopping.load(ordering: .relaxed) {
            try await Task.sleep(for: .seconds(0.1))
        }
        // The signal may have come before the worker listened for it.
        worker.cancel()
        // Steps in progress may finish, unless the cluster is down.
        Task {
            try await Task.sleep(for: .seconds(25))
            for loop in loops { loop.cancel() }
        }
        for loop in loops { await loop.value }
        listener.cancel()
        await listener.value
        await parley.close()
    }
}

guard CommandLine.arguments.count == 2 else { Program.fail("usage: trial NAME") }
// A signal handler must not be the first to use a static value, because that takes a lock.
Program.isStopping.store(false, ordering: .relaxed)
signal(SIGTERM) { @Sendable _ in Program.isStopping.store(true, ordering: .relaxed) }
try await Trial(name: CommandLine.arguments[1]).run()
