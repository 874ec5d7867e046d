// Adds checkers to an ablation by name, and applies an ablation to the options of a run.
extension Ablation {
    /// Disables one checker; false if there is none of that name.
    public mutating func leaveOut(checker name: String) -> Bool {
        guard Checkers.names.contains(name) else { return false }
        mute(name)
        return true
    }
}

extension Options {
    /// Disables the ablation's faults in these options.
    public mutating func leaveOut(_ ablation: Ablation) {
        self.ablation = ablation
        for fault in ablation.faults {
            self[fault] = .zero
            switch fault {
            case .messageLost: lossChance = 0
            case .messageDuplicated: duplicateChance = 0
            case .messageReordered: reorderChance = 0
            case .messageLate: lateChance = 0
            case .messageEchoed: echoChance = 0
            case .messageForged: forgeChance = 0
            case .clientGarbage: garbageChance = 0
            case .clockDrift: clockDrift = 0
            case .stepFailed: failingSteps = []
            case .segmented:
                bytes = false
                load.speaksHTTP = false
            default: break
            }
        }
    }
}
