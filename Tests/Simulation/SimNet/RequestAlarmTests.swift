import Protocols
import SimNet
import Testing

@testable import SimChat
@testable import SimChecks
@testable import SimFuzzers
@testable import SimulationSupport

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
            for message in [command, batch] {
                #expect(ClientRequest.service(message, request: nil).addsNothing != needsRoom)
            }
        }
    }

    @Test("a client may ask for a private room under two names that look the same")
    func equivalentNames() {
        let room = roomID(1)
        let subscriptions = ["\u{E9}", "e\u{301}"].map {
            ChatObserver.Subscription(room: room, user: TextKey($0), token: nil)
        }
        #expect(subscriptions[0] != subscriptions[1])
    }

    @Test("a wait that is withdrawn in the step in which it began is not expected to go on")
    func withdrawnWait() {
        var model = ServiceModel(
            limits: StateLimits(), connectionIDs: ConnectionIDMap(clientCount: 0))
        model.begin(LogIndex(1), .zero, downtime: .zero, hidesEndedValues: true)
        let options = AcquireOptions(
            owner: "", isShared: false, lease: .seconds(9), wait: .seconds(9))
        let commands = (1...3).map { CommandID(session: SessionID($0), sequence: 1) }
        for command in commands {
            model.apply(ServiceMessage(Locks.self, "door", command: .acquire(options)), by: command)
        }
        model.withdrawWaits(of: SessionID(2))
        #expect(model.answers.map(\.commandID) == [commands[0], commands[2]])
    }

    @Test("a list may show a room whose creator was disconnected by a revocation")
    func unansweredCreation() throws {
        var prng = Prng(seed: 1)
        var fuzzer = try AccessFuzzer(prng.split())
        while fuzzer.mode != .closed { fuzzer = try AccessFuzzer(prng.split()) }
        for user in ["ann", "ben"] {
            let connection = try fuzzer.host.connect()
            let token = Access(
                issuer: "web", user: user,
                expires: WallTime(milliseconds: fuzzer.host.wall + 900_000),
                write: ["*"].compactMap { Scope($0) })
            try fuzzer.host.step(.access(connection, token, lasts: true))
            fuzzer.clients.append(
                AccessFuzzer.Client(connection: connection, lasts: true, token: token))
        }
        let revoke = ServiceMessage(Revocations.self, "web/ann", command: .revoke)
        try fuzzer.send(
            .chat(.createRoom(name: "a", creator: "ann", description: "")), from: 0,
            after: .service(revoke, request: nil))
        try fuzzer.send(.chat(.listRooms), from: 1, after: nil)
        let (closed, rooms) = (fuzzer.host.closed, fuzzer.rooms)
        let creator = fuzzer.clients[0].connection
        #expect(closed == [creator] && rooms.count == 1)
    }
}
