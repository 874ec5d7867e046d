import Protocols
import TerminalClient
import Testing

@Suite("Room listing in a chat session")
struct RoomPagingTests {
    private let coffee = room(2, "coffee")
    private let join = joinTea(limit: 100)

    private func page(_ rooms: [RoomSummary], next: String) -> ChatReply {
        var reach = Reach()
        reach.next = next
        return .globalRoomsList(rooms, reach)
    }

    private func connected() -> SessionRun {
        var run = SessionRun()
        _ = run.step(.connect)
        _ = run.step(.opened)
        return run
    }

    @Test("reads all pages, and starts over on a new connection")
    func pages() {
        var run = connected()
        #expect(run.step(.list) == [.send(.discoverRooms)])
        #expect(run.receive(page([tea], next: "1")) == [.send(.findRooms(RoomQuery(after: "1")))])
        _ = run.step(.ended(reason: "lost"))
        _ = run.tick()
        #expect(run.step(.opened) == [.notify(.connected(nodeB)), .send(.discoverRooms)])
        _ = run.receive(page([tea], next: "1"))
        #expect(run.receive(page([], next: "2")) == [.send(.findRooms(RoomQuery(after: "2")))])
        #expect(run.receive(.globalRoomsList([coffee])) == [.notify(.rooms([tea, coffee]))])
    }

    @Test("does not mistake the answer to a lookup for the list")
    func listDuringLookup() {
        var run = connected()
        #expect(run.step(.enter(name: "tea", creates: false)) == [.send(findTea)])
        #expect(run.step(.list) == [])
        #expect(run.receive(.globalRoomsList([tea])) == [.send(join), .send(.discoverRooms)])
        #expect(run.receive(.globalRoomsList([tea, coffee])) == [.notify(.rooms([tea, coffee]))])
    }

    @Test("does not mistake the answer to an earlier lookup for a missing room")
    func changedName() {
        var run = connected()
        _ = run.step(.enter(name: "coffee", creates: false))
        _ = run.step(.leaveRoom)
        #expect(run.step(.enter(name: "tea", creates: false)) == [])
        #expect(run.receive(.globalRoomsList([coffee])) == [.send(findTea)])
        #expect(run.receive(.globalRoomsList([tea])) == [.send(join)])
    }
}
