// Works, locks, chats and uploads until SIGTERM, and prints one JSON object for each result.
// test_trial.py kills and pauses it and the nodes, and checks the output.

import Foundation
import ParleyClient
import Synchronization

enum Program {
    static let isStopping = Atomic(false)
    private static let output = Mutex(FileHandle.standardOutput)

    /// The clock that all programs share.
    static var monotonic: Double { Double(DispatchTime.now().uptimeNanoseconds) / 1e9 }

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

struct PlannedFailure: Error {}

struct Trial {
    let name: String
    let parley = Parley()
    let queue = "trial-ordered"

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

    func order(_: String) async throws {
        let group = ["a", "b", "c"].randomElement()
        var id = ""
        for _ in 0..<3 {
            id = try await parley.send(
                queue, [:] as JSON, attempts: 1000, group: group, keep: 86_400, backoff: 0.1)
            Program.report(["ordered": "\(id)"])
        }
        Program.report(["canceling": "\(id)"])
        let state = try await parley.cancel(queue, id).map { JSON.string($0.rawValue) }
        Program.report(["canceled": "\(id)", "state": state ?? .null])
    }

    func schedule(_: String) async throws {
        let schedule = try await parley.schedules.set(
            queue, "tick", [:] as JSON, every: 1, attempts: 1000, keep: 86_400, backoff: 0.1)
        Program.report(["scheduled": .int(schedule.runs)])
    }

    func workOrdered(_: String) async throws {
        try await parley.work(queue, concurrency: 2, lease: 3) { job in
            let start = Program.monotonic
            try await Task.sleep(for: .seconds(0.1))
            let end = Program.monotonic
            if !job.lost {
                Program.report([
                    "held": "\(job.id)", "group": job.group.map(JSON.string) ?? .null,
                    "start": .double(start), "end": .double(end),
                ])
            }
            if Int.random(in: 0..<10) == 0 { throw PlannedFailure() }
            let record = try parley.operation("queue.send", "trial-commits", body: ["id": job.id])
            try await job.commit([record], result: job.id)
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
        let room = parley.room("trial", user: name, create: true)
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
        let workers = [loop("work", pause: 1, work), loop("work_ordered", pause: 1, workOrdered)]
        let loops =
            workers + [
                loop("order", pause: 2, order), loop("schedule", pause: 5, schedule),
                poster, loop("send", pause: 0.5, send), loop("lock", pause: 0.3, lock),
                loop("swap", pause: 0.5, swap), loop("upload", pause: 5, upload),
            ]
        while !Program.isStopping.load(ordering: .relaxed) {
            try await Task.sleep(for: .seconds(0.1))
        }
        // The signal may have come before the workers listened for it.
        for worker in workers { worker.cancel() }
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
