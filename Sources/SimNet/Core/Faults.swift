/// The kinds of faults in a simulated world. Each is counted when it takes effect.
public enum Fault: UInt8, CaseIterable, Sendable {
    // Network
    case messageLost, messageDuplicated, messageReordered, messageLate
    case partition, oneWayPartition, partialPartition, linkClogged, linkReset
    case messageForged
    // Clients
    case clientReset, clientUnreachable, slowReader, clientGarbage
    // Process
    case crash, crashMidStep, crashOfAll, restart, pause, slowNode, drain
    // Disk
    case diskSlow, diskStall, writeLost, writeTorn, writeReordered, writeMisdirected
    case bitRot, tailRot, syncFailed, diskFull, directoryLost, recoveryRefused
    // Clock
    case clockDrift, wallJump
    // Cluster
    case wiped, transfer
    // Wire
    case segmented
    // A directory reverts to an older copy
    case setBack
    // Network. Add new kinds at the end, because the raw value selects a fault's random stream.
    case messageEchoed
    // Between a node and its client threads
    case lateBatch
    // A rare step fails halfway, such as the write of an image or a recovery
    case stepFailed
    // The packs of one node are damaged; a block is destroyed on all nodes
    case packDamaged, blockDestroyed
}
