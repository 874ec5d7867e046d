// Runs the scenario that the argument names. test_swift.py provides the nodes and their faults.

import Foundation

let scenarios: [String: @Sendable () async throws -> Void] = [
    "values": values, "calls": calls, "names": names, "addresses": addresses, "images": images,
    "locks": locks, "jobs": jobs, "chat": chat, "longHistory": longHistory,
    "lostResponses": lostResponses, "lostChat": lostChat, "cancelling": cancelling,
    "busyProcess": busyProcess, "lostLeases": lostLeases, "termination": termination,
    "pausedNode": pausedNode, "restart": restart, "closing": closing, "gaps": gaps,
    "endDuringRenewal": endDuringRenewal, "tokens": tokens, "encrypted": encrypted,
    "foreignResponses": foreignResponses, "lostJobLease": lostJobLease, "noLeader": noLeader,
    "sharedOutage": sharedOutage, "streams": streams, "undecodableJobs": undecodableJobs,
    "messageChanges": messageChanges, "privateRooms": privateRooms, "sharedSocket": sharedSocket,
    "bulks": bulks, "sharedBatches": sharedBatches, "withoutBulks": withoutBulks,
    "overtakenJob": overtakenJob,
    "lostEdit": lostEdit, "unusualData": unusualData, "fullSocket": fullSocket,
    "moderation": moderation, "roomChanges": roomChanges,
    "liveInbox": liveInbox, "inboxLoads": inboxLoads,
    "inboxFailover": inboxFailover, "interrupted": interrupted, "sharedLoads": sharedLoads,
    "ackLists": ackLists, "oneHost": oneHost, "roomByField": roomByField,
    "clockByField": clockByField, "lateRelease": lateRelease, "abandonedOnce": abandonedOnce,
    "lateJobs": lateJobs, "lateRenewal": lateRenewal, "refusedLock": refusedLock,
    "lateRoom": lateRoom, "concurrentSets": concurrentSets, "wrongHandshake": wrongHandshake,
    "manyAtOlderNode": manyAtOlderNode,
]
if CommandLine.arguments[1] == "driver" {
    try await drive(options: CommandLine.arguments[2])
    exit(0)
}
if CommandLine.arguments[1] == "endings" {
    let hangTimeout = CommandLine.arguments.dropFirst(3).first.flatMap { Double($0) }
    await workOnEndings(CommandLine.arguments[2], hangTimeout: hangTimeout)
}
if CommandLine.arguments[1] == "writers" {
    try await workOnWrites(CommandLine.arguments[2])
    exit(0)
}
try await scenarios[CommandLine.arguments[1]]!()
print("[\"passed\"]")
