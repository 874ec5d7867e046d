import Protocols
import SimNet
import Testing

@testable import SimModels

@Suite("Rare requests for which a correct node must pass")
struct RequestAlarmTests {
    @Test("a change that only restores a queue's defaults needs no room, alone or in a batch")
    func partialReset() {
        let changes: [(QueueSettingsChange, needsRoom: Bool)] = [
            (QueueSettingsChange(), false), (QueueSettingsChange(rate: 0), false),
            (QueueSettingsChange(isPaused: false), false),
            (QueueSettingsChange(isPaused: false, rate: 0), false),
            (QueueSettingsChange(isPaused: true), true), (QueueSettingsChange(rate: 1), true),
            (QueueSettingsChange(rate: 0, per: .seconds(2)), true),
        ]
        for (change, needsRoom) in changes {
            let command = ServiceMessage.queue("a", .configure(change))
            let batch = ServiceMessage(Batch([command, .queue("a", .purge)]))
            #expect(AdmissionModel.needsRoom(command) == needsRoom)
            #expect(AdmissionModel.needsRoom(batch) == needsRoom)
        }
    }
}
