/// The fault kinds and checkers that a run disables, to measure what they contribute.
///
/// The rest of the run is unaffected, because each kind of fault has its own random stream.
public struct Ablation: Equatable, Sendable {
    /// The disabled faults, sorted by raw value.
    public private(set) var faults: [Fault] = []
    /// The checkers whose violations are ignored, sorted by name.
    public private(set) var checkers: [String] = []
    private var faultBits: UInt64 = 0

    public init() {}

    /// Disables one kind of fault, which must not be a consequence of other faults.
    public mutating func leaveOut(_ fault: Fault) {
        precondition(!fault.isConsequence, "\(fault) follows from other faults")
        guard !excludes(fault) else { return }
        faultBits |= 1 << UInt64(fault.rawValue)
        faults.append(fault)
        faults.sort { $0.rawValue < $1.rawValue }
    }

    /// Ignores the violations of a checker.
    package mutating func mute(_ checker: String) {
        if !checkers.contains(checker) { checkers = (checkers + [checker]).sorted() }
    }

    public func excludes(_ fault: Fault) -> Bool { faultBits >> UInt64(fault.rawValue) & 1 == 1 }
}

extension Fault {
    /// True for an event that only follows from other faults, such as the restart after a crash. It
    /// cannot be disabled on its own.
    public var isConsequence: Bool { self == .restart || self == .recoveryRefused }

    /// Faults that can substitute for each other, so that disabling only one of them shows little.
    public static let groups: [(name: String, faults: [Fault])] = [
        (
            "messages",
            [.messageLost, .messageDuplicated, .messageReordered, .messageLate, .messageEchoed]
        ),
        ("cuts", [.partition, .oneWayPartition, .partialPartition, .linkClogged, .linkReset]),
        ("clients", [.clientReset, .clientUnreachable, .slowReader, .clientGarbage, .lateBatch]),
        ("restarts", [.crash, .crashMidStep, .crashOfAll, .drain, .syncFailed, .diskFull]),
        ("slowness", [.pause, .slowNode, .diskSlow, .diskStall]),
        ("unsynced", [.writeLost, .writeTorn, .writeReordered, .directoryLost]),
        (
            "damage",
            [.writeMisdirected, .bitRot, .tailRot, .wiped, .setBack, .packDamaged, .blockDestroyed]
        ),
        ("clocks", [.clockDrift, .wallJump]),
    ]
}
