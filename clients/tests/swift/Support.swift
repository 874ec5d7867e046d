import Foundation
import ParleyClient
import Synchronization

func fail(_ reason: String, _ file: String, _ line: Int) -> Never {
    FileHandle.standardError.write(Data("\(file):\(line): \(reason)\n".utf8))
    exit(1)
}

func check(_ isTrue: Bool, file: String = #fileID, line: Int = #line) {
    if !isTrue { fail("not true", file, line) }
}

func expectEqual<T: Equatable>(
    _ actual: T, _ expected: T, file: String = #fileID, line: Int = #line
) {
    if actual != expected { fail("got \(actual), expected \(expected)", file, line) }
}

/// Expects an error of this kind that mentions `text`.
func expectError<T>(
    _ kind: ParleyError.Kind, _ text: String = ":", file: String = #fileID, line: Int = #line,
    _ body: () async throws -> T
) async {
    do {
        fail("got \(try await body()), expected \(kind)", file, line)
    } catch {
        guard (error as? ParleyError)?.kind == kind, "\(error)".contains(text) else {
            fail("got \(error), expected \(kind) with \(text)", file, line)
        }
    }
}

func until(file: String = #fileID, line: Int = #line, _ condition: () async throws -> Bool)
    async throws
{
    let end = ContinuousClock.now + .seconds(60)
    while try await !condition() {
        if .now > end { fail("timed out", file, line) }
        try await Task.sleep(for: .milliseconds(20))
    }
}

func sleepForever() async throws { try await Task.sleep(for: .seconds(3600)) }

private let output = Mutex(FileHandle.standardOutput)

/// Sends a command to test_swift.py, and waits for its result.
@discardableResult
func control(_ words: JSON...) -> JSON {
    output.withLock {
        $0.write(Data("\(JSON.array(words))\n".utf8))
        return try! JSONDecoder().decode(JSON.self, from: Data(readLine()!.utf8))
    }
}

/// Collects values from several tasks.
final class Collector<Value: Sendable>: Sendable {
    private let values = Mutex<[Value]>([])

    var all: [Value] { values.withLock { $0 } }

    func add(_ value: Value) { values.withLock { $0.append(value) } }
}

struct Photo: Codable, Equatable {
    var file: String
}

extension Parley {
    func stat(_ queue: String, _ field: String) async throws -> Int? {
        try await call("queue.stats", queue).json[field].int
    }

    func isEmpty(_ queue: String) async throws -> Bool {
        let stats = try await call("queue.stats", queue).json
        return ["depth", "in_flight", "delayed"].allSatisfy { stats[$0] == 0 }
    }

    func state(ofLock name: String) async throws -> JSON { try await call("lock.get", name).json }
}

extension Parley.Room {
    func take(_ count: Int) async throws -> [Parley.Message] {
        var messages: [Parley.Message] = []
        for try await message in prefix(count) { messages.append(message) }
        return messages
    }
}
