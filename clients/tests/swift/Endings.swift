// The Swift worker of test_endings.py.

import Foundation
import ParleyClient

private struct StepError: Error, CustomStringConvertible {
    let description: String
    let causes: [any Error]

    init(_ description: String, _ causes: any Error...) {
        (self.description, self.causes) = (description, causes)
    }
}

private final class CyclicError: Error, CustomStringConvertible, @unchecked Sendable {
    let description = "first"
    var cause: (any Error)?

    init() { cause = StepError("second", self) }
}

func workOnEndings(_ queue: String, hangTimeout: Double?) async -> Never {
    @Sendable func handle(_ job: Parley.Job<JSON>) async throws -> JSON {
        try await endJob(job.data["ending"].string!)
    }
    do {
        if let hangTimeout {
            let limit = hangTimeout > 0 ? hangTimeout : nil
            try await Parley().work(queue, grace: 3600, hangTimeout: limit, handler: handle)
        } else {
            try await Parley().work(queue, grace: 3600, handler: handle)
        }
        exit(0)
    } catch {
        exit(1)
    }
}

private func endJob(_ ending: String) async throws -> JSON {
    switch ending {
    case "nothing": break
    case "false": return false
    case "large": return .string(String(repeating: "x", count: 1 << 20))
    case "not_json": return .double(.infinity)
    case "error": throw StepError("no stock")
    case "long_error": throw StepError(String(repeating: "long\n", count: 50_000))
    case "cause":
        throw StepError(
            "no order",
            NSError(
                domain: "shop", code: 1, userInfo: [NSUnderlyingErrorKey: StepError("no route")]))
    case "cyclic_cause": throw CyclicError()
    case "group": throw StepError("all", StepError("one"), StepError("all", StepError("two")))
    case "permanent": throw PermanentError("no account")
    case "permanent_in_group": try await failInTaskGroup(PermanentError("no"))
    case "permanent_cause": throw StepError("no order", PermanentError("no account"))
    case "unusual": throw CocoaError(.fileNoSuchFile)
    case "canceled": throw CancellationError()
    case "task_group": try await failInTaskGroup(StepError("no child"))
    case "task_group_caught": try? await failInTaskGroup(StepError("no child"))
    case "cancels_itself":
        withUnsafeCurrentTask { $0?.cancel() }
        try await Task.sleep(for: .seconds(3600))
    case "cancels_itself_and_returns": withUnsafeCurrentTask { $0?.cancel() }
    case "postponed": throw Postpone(3600)
    case "postponed_in_group": try await failInTaskGroup(Postpone(3600))
    case "postponed_too_long": throw Postpone(1e9)
    case "hangs": try await Task { try await Task.sleep(for: .seconds(3600)) }.value
    case "crashes": exit(3)
    default: fatalError("unknown ending \(ending)")
    }
    return .null
}

private func failInTaskGroup(_ error: any Error) async throws {
    try await withThrowingDiscardingTaskGroup { $0.addTask { throw error } }
}
