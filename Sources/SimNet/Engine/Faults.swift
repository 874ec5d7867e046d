/// The kinds of faults in a simulated world. Each is counted when it takes effect.
///
/// Add new kinds at the end, because the raw value selects a fault's random stream.
public enum Fault: UInt8, CaseIterable, Sendable {
    // Network
    case messageLost
    case messageDuplicated
    case messageReordered
    case messageLate
    case partition
    case oneWayPartition
    case partialPartition
    case linkClogged
    case linkReset
    case messageForged
    // Clients
    case clientReset
    case clientUnreachable
    case slowReader
    case clientGarbage
    // Process
    case crash
    case crashMidStep
    case crashOfAll
    case restart
    case pause
    case slowNode
    case drain
    // Disk
    case diskSlow
    case diskStall
    case writeLost
    case writeTorn
    case writeReordered
    case writeMisdirected
    case bitRot
    case tailRot
    case syncFailed
    case diskFull
    case directoryLost
    case recoveryRefused
    // Clock
    case clockDrift
    case wallJump
    // Cluster
    case wiped
    case transfer
    // Wire
    case segmented
    // A directory reverts to an older copy
    case setBack
    // Network.
    case messageEchoed
    // Between a node and its client threads
    case lateBatch
    // A rare step fails halfway, such as the write of an image or a recovery
    case stepFailed
    // The packs of one node are damaged; a block is destroyed on all nodes
    case packDamaged
    case blockDestroyed
    // The operator restores a backup on a node
    case backupRestored
}
