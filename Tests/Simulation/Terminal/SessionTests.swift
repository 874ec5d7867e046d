import Protocols
import TerminalClient
import Testing

@Suite("A chat session")
struct SessionTests {
    @Test("connects, joins and reports the room's messages in order, each once")
    func joins() {
        var run = SessionRun()
        #expect(run.step(.connect) == [.connect(nodeA)])
        #expect(run.step(.opened) == [.notify(.connected(nodeA))])
        #expect(
            run.step(.join(tea)) == [
                .send(joinTea(limit: 100))
            ])
        let reply = joined(tea, ["ann", "ben"], from: 8)
        #expect(
            run.receive(.joined(reply)) == [.notify(.joined(reply, node: nodeA, isRejoin: false))])
        #expect(run.session.members.keys == ["ann", "ben"])
        #expect(
            run.receive(.newMessage(room: tea.id, message(8))) == [.notify(.message(message(8)))])
        #expect(run.receive(.newMessage(room: tea.id, message(8))) == [])
        #expect(
            run.receive(.newMessage(room: tea.id, message(9))) == [.notify(.message(message(9)))])
        #expect(run.receive(.newMessage(room: room(2, "x").id, message(10))) == [])
        #expect(run.session.isInRoom)
    }

    @Test(
        "accepts restarted sequence numbers from a cluster restored from a backup",
        arguments: [1, 1 << 40 + 1] as [UInt64])
    func restored(first: UInt64) {
        var run = SessionRun()
        run.joinTea()
        for number in 1...9 as ClosedRange<UInt64> {
            _ = run.receive(.newMessage(room: tea.id, message(number)))
        }
        _ = run.step(.ended(reason: "gone"))
        _ = run.tick()
        _ = run.step(.opened)
        _ = run.receive(.joined(joined(tea, ["ann"], from: first)))
        #expect(
            run.receive(.newMessage(room: tea.id, message(first))) == [
                .notify(.message(message(first)))
            ]
        )
    }

    @Test("gives up when the node denies access")
    func noAccess() {
        var run = SessionRun()
        run.joinTea()
        #expect(
            run.step(.noAccess(reason: "no token")) == [
                .notify(.gaveUp(reason: "no token")), .close,
            ])
        #expect(run.step(.ended(reason: "closed")) == [])
    }

    @Test("finds a room by its name")
    func findsByName() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: false))
        _ = run.step(.connect)
        #expect(run.step(.opened) == [.notify(.connected(nodeA)), .send(findTea)])
        #expect(
            run.receive(.globalRoomsList([room(2, "x"), tea]))
                == [.send(joinTea(limit: 100))])
    }

    @Test("creates a missing room, and looks it up again if another client won the race")
    func creates() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: true))
        _ = run.step(.connect)
        _ = run.step(.opened)
        let create = ChatRequest.createRoom(name: "tea", creator: "ann", description: "")
        #expect(run.receive(.globalRoomsList([])) == [.send(create)])
        #expect(run.receive(.createFailed(.nameTaken)) == [])
        #expect(run.tick() == [.send(findTea)])
        #expect(run.receive(.globalRoomsList([])) == [.send(create)])
        #expect(
            run.receive(.roomCreated(tea, createdAt: WallTime(milliseconds: 0), members: []))
                == [.send(joinTea(limit: 100))])
    }

    @Test("joins an unlisted room by the ID in the name-taken error")
    func unlisted() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: true))
        _ = run.step(.connect)
        _ = run.step(.opened)
        _ = run.receive(.globalRoomsList([]))
        #expect(
            run.receive(.createFailed(.nameTaken, room: tea.id))
                == [.send(joinTea(limit: 100))])
    }

    @Test("a missing room that may not be created is refused, and no room is joined")
    func refuses() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: false))
        _ = run.step(.connect)
        _ = run.step(.opened)
        #expect(
            run.receive(.globalRoomsList([])) == [.notify(.refused(room: "tea", .roomNotFound))])
        #expect(run.step(.sendLine("lost")) == [])
        #expect(run.session.lines == [])
    }

    @Test("a room that is missing at a node without a leader is looked up again")
    func outdatedList() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: false))
        _ = run.step(.connect)
        _ = run.step(.opened)
        var reach = Reach()
        reach.isOld = true
        #expect(run.receive(.globalRoomsList([], reach)) == [.notify(.waiting(.unavailable))])
        #expect(run.tick() == [.send(findTea)])
    }

    @Test("a room that is deleted during a failover of the first join is not created again")
    func doesNotReviveBeforeJoin() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: true))
        _ = run.step(.connect)
        _ = run.step(.opened)
        _ = run.receive(.globalRoomsList([tea]))
        _ = run.step(.ended(reason: "reset"))
        _ = run.tick()
        #expect(run.step(.opened) == [.notify(.connected(nodeB)), .send(joinTea(limit: 100))])
        #expect(
            run.receive(.joinFailed(room: tea.id, .roomNotFound))
                == [.notify(.refused(room: "tea", .roomNotFound))])
    }

    @Test("a joined room that disappears is not created again")
    func doesNotRevive() {
        var run = SessionRun()
        _ = run.step(.enter(name: "tea", creates: true))
        _ = run.step(.connect)
        _ = run.step(.opened)
        _ = run.receive(.globalRoomsList([tea]))
        _ = run.receive(.joined(joined(tea, ["ann"])))
        _ = run.step(.sendLine("hello"))
        #expect(
            run.receive(
                .messageFailed(
                    room: tea.id, clientMessageID: run.session.lines[0].id, .roomNotFound))
                == [.notify(.refused(room: "tea", .roomNotFound))])
    }

    @Test("lines are sent one at a time, each after the previous one is acknowledged")
    func oneAtATime() {
        var run = SessionRun()
        run.joinTea()
        func send(_ text: String, _ id: String) -> ChatSession.Effect {
            .send(.sendMessage(room: tea.id, user: "ann", content: text, clientMessageID: id))
        }
        #expect(run.step(.sendLine("one")) == [send("one", "ff-1")])
        #expect(run.step(.sendLine("two")) == [])
        #expect(run.receive(sent(tea, 1, "other")) == [])
        #expect(run.receive(sent(tea, 1, "ff-1")) == [send("two", "ff-2")])
        #expect(run.receive(sent(tea, 2, "ff-2")) == [])
        #expect(run.session.lines == [])
    }

    @Test("fails over to the next node, resumes after its last message and resends its line")
    func failsOver() {
        var run = SessionRun()
        run.joinTea()
        _ = run.receive(.newMessage(room: tea.id, message(1)))
        _ = run.step(.sendLine("one"))
        #expect(
            run.step(.ended(reason: "closed with 1012"))
                == [.notify(.lost(nodeA, reason: "closed with 1012", next: nodeB, wait: .zero))])
        #expect(!run.session.isOpen)
        #expect(run.tick() == [.connect(nodeB)])
        #expect(
            run.step(.opened) == [
                .notify(.connected(nodeB)),
                .send(joinTea(since: 1)),
            ])
        let reply = joined(tea, ["ann"], from: 2)
        #expect(
            run.receive(.joined(reply)) == [
                .notify(.joined(reply, node: nodeB, isRejoin: true)),
                .send(
                    .sendMessage(
                        room: tea.id, user: "ann", content: "one", clientMessageID: "ff-1")),
            ])
        #expect(run.receive(.newMessage(room: tea.id, message(1))) == [])
        #expect(
            run.receive(.newMessage(room: tea.id, message(2))) == [.notify(.message(message(2)))])
    }

    @Test("changes of shown messages are reported, and a rejoin asks for the later ones")
    func changes() {
        var run = SessionRun()
        _ = run.step(.connect)
        _ = run.step(.opened)
        _ = run.step(.join(tea))
        var reply = joined(tea, ["ann"], from: 5)
        reply.revision = 3
        _ = run.receive(.joined(reply))
        _ = run.receive(.newMessage(room: tea.id, message(5)))
        var (shown, older) = (message(5, "ben", "better"), message(4))
        (shown.revision, older.revision) = (4, 6)
        #expect(
            run.receive(.messageChanged(room: tea.id, shown)) == [.notify(.messageChanged(shown))])
        #expect(run.receive(.messageChanged(room: tea.id, older)) == [])
        _ = run.step(.ended(reason: "lost"))
        _ = run.tick()
        #expect(run.step(.opened).last == .send(joinTea(since: 5, revision: 6)))
    }

    @Test("a user who is removed from a private room does not rejoin it")
    func removal() {
        var run = SessionRun()
        run.joinTea()
        let removal = ChatReply.memberLeft(
            room: tea.id, user: "ann", memberCount: 0, reason: .removed,
            at: WallTime(milliseconds: 0))
        let reason = "The room is private and does not list the user"
        #expect(
            run.receive(removal) == [.notify(.refused(room: "tea", .forbidden, reason: reason))])
        #expect(run.session.room == nil)
    }

    @Test("reconnecting to an empty room requests all messages, not the last hundred")
    func sinceZero() {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.ended(reason: "lost"))
        _ = run.tick()
        #expect(
            run.step(.opened).last == .send(joinTea(since: 0)))
    }

    @Test("gaps and expired messages are reported as missed")
    func missed() {
        var run = SessionRun()
        run.joinTea()
        _ = run.receive(.newMessage(room: tea.id, message(1)))
        #expect(
            run.receive(.newMessage(room: tea.id, message(4))) == [
                .notify(.missed(2...3)), .notify(.message(message(4))),
            ])
        _ = run.step(.ended(reason: "lost"))
        _ = run.tick()
        _ = run.step(.opened)
        let reply = joined(tea, ["ann"], from: 90, complete: false)
        #expect(
            run.receive(.joined(reply)) == [
                .notify(.joined(reply, node: nodeB, isRejoin: true)), .notify(.missed(5...89)),
            ])
        #expect(
            run.receive(.newMessage(room: tea.id, message(90))) == [.notify(.message(message(90)))])
    }

    @Test("tries all nodes without delay, then backs off with jitter up to two seconds")
    func backoff() {
        var run = SessionRun([nodeA, nodeB])
        run.joinTea()
        var waits: [Interval] = []
        for _ in 0..<12 {
            guard case .notify(.lost(_, _, _, let wait))? = run.step(.ended(reason: "no")).first
            else {
                Issue.record("the lost connection was not reported")
                return
            }
            waits.append(wait)
            _ = run.tick()
        }
        #expect(waits[..<2] == [.zero, .zero])
        for (round, wait) in waits[2...].enumerated() {
            let maxDelay = min(ChatSession.maxBackoff, .milliseconds(200 << Int64(min(round, 4))))
            #expect(wait >= maxDelay / 2 && wait < maxDelay)
        }
        #expect(Set(waits[7...].map(\.nanoseconds)).count == 5, "the waits have no jitter")
        // A successful connection resets the backoff.
        _ = run.step(.opened)
        _ = run.receive(.joined(joined(tea, ["ann"])))
        let last = run.session.node
        let next = last == nodeA ? nodeB : nodeA
        #expect(
            run.step(.ended(reason: "no"))
                == [.notify(.lost(last, reason: "no", next: next, wait: .zero))])
    }

    @Test("at the start every node is tried once, and then the session stops")
    func oneRound() {
        var run = SessionRun([nodeA, nodeB])
        _ = run.step(.connect)
        #expect(
            run.step(.ended(reason: "no"))
                == [.notify(.lost(nodeA, reason: "no", next: nodeB, wait: .zero))])
        #expect(run.tick() == [.connect(nodeB)])
        #expect(run.step(.ended(reason: "never")) == [.notify(.gaveUp(reason: "b:2: never"))])
        #expect(run.session.deadline == nil)
    }

    @Test("with a time limit, gives up when no room could be entered in time")
    func timeLimit() {
        var run = SessionRun(retryPolicy: .time(.seconds(10)))
        _ = run.step(.enter(name: "tea", creates: true))
        _ = run.step(.connect)
        _ = run.step(.opened)
        run.now = run.now + .seconds(10)
        #expect(
            run.step(.tick(lastReceivedAt: run.now))
                == [.notify(.gaveUp(reason: "no node was available for 10 s")), .close])
        #expect(run.step(.ended(reason: "closed")) == [])
    }

    @Test(
        "transient errors are retried automatically",
        arguments: [RequestError.unavailable, .outcomeUnknown, .overloaded, .rateLimited])
    func transient(error: RequestError) {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        let id = run.session.lines[0].id
        #expect(
            run.receive(.messageFailed(room: tea.id, clientMessageID: id, error))
                == [.notify(.waiting(error))])
        #expect(
            run.tick() == [
                .send(
                    .sendMessage(room: tea.id, user: "ann", content: "one", clientMessageID: id))
            ])
        _ = run.step(.leaveRoom)
        _ = run.step(.join(tea))
        #expect(run.receive(.joinFailed(room: tea.id, error)) == [.notify(.waiting(error))])
        #expect(run.tick() == [.send(joinTea(limit: 100))])
    }

    @Test(
        "a node that cannot reach a leader is abandoned for the next one",
        arguments: [RequestError.unavailable, .outcomeUnknown])
    func leaderless(error: RequestError) {
        for nodes in [[nodeA, nodeB], [nodeA]] {
            var run = SessionRun(nodes)
            run.joinTea()
            _ = run.step(.sendLine("one"))
            run.now = run.now + .seconds(5)
            let answer = run.receive(
                .messageFailed(room: tea.id, clientMessageID: "ff-1", error))
            let reason = "the node cannot reach a leader"
            #expect(answer == [.abandon(reason: reason)])
            _ = run.step(.ended(reason: reason))
            // The same address is tried again, because several nodes may be behind it.
            #expect(run.tick() == [.connect(nodes[nodes.count - 1])])
            _ = run.step(.opened)
            run.now = run.now + .seconds(5)
            #expect(run.receive(.joinFailed(room: tea.id, error)) == [.abandon(reason: reason)])
        }
    }

    @Test("a refused line is reported, and the next one is sent")
    func refusedLine() {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("bad"))
        _ = run.step(.sendLine("good"))
        #expect(
            run.receive(.messageFailed(room: tea.id, clientMessageID: "ff-1", .invalidContent)) == [
                .notify(.notSent("bad", .invalidContent)),
                .send(
                    .sendMessage(
                        room: tea.id, user: "ann", content: "good", clientMessageID: "ff-2")),
            ])
    }

    @Test("a refusal after an unknown outcome does not claim that the line was not sent")
    func refusedAfterDoubt() {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("hello"))
        _ = run.receive(.messageFailed(room: tea.id, clientMessageID: "ff-1", .outcomeUnknown))
        _ = run.tick()
        let reason = "\(RequestError.invalidContent.explanation)"
        #expect(
            run.receive(.messageFailed(room: tea.id, clientMessageID: "ff-1", .invalidContent))
                == [.notify(.notSent("hello", .outcomeUnknown, reason: reason))])
    }

    @Test("rejoins before resending a line that failed with NOT_MEMBER")
    func rejoins() {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        #expect(
            run.receive(.messageFailed(room: tea.id, clientMessageID: "ff-1", .notMember))
                == [.send(joinTea(since: 0))])
    }

    @Test("tracks joins and leaves, and ignores those of the user's own connections")
    func members() {
        var run = SessionRun()
        run.joinTea()
        let at = WallTime(milliseconds: 0)
        #expect(
            run.receive(.memberJoined(room: tea.id, user: "ben", memberCount: 2, at: at))
                == [.notify(.memberJoined("ben"))])
        #expect(run.receive(.memberJoined(room: tea.id, user: "ann", memberCount: 2, at: at)) == [])
        #expect(
            run.receive(
                .memberLeft(
                    room: tea.id, user: "ann", memberCount: 1, reason: .nodeUnreachable, at: at))
                == [])
        #expect(run.session.members.keys == ["ann", "ben"])
        #expect(
            run.receive(
                .memberLeft(room: tea.id, user: "ben", memberCount: 1, reason: .inactive, at: at))
                == [.notify(.memberLeft("ben", .inactive))])
        #expect(run.session.members.keys == ["ann"])
    }

    @Test("a user removed for inactivity rejoins and misses nothing")
    func comesBackFromIdleness() {
        var run = SessionRun()
        run.joinTea()
        _ = run.receive(.newMessage(room: tea.id, message(1)))
        let at = WallTime(milliseconds: 0)
        #expect(
            run.receive(
                .memberLeft(room: tea.id, user: "ann", memberCount: 1, reason: .inactive, at: at))
                == [.send(joinTea(since: 1))])
        let reply = joined(tea, ["ann", "ben"], from: 2)
        #expect(
            run.receive(.joined(reply)) == [.notify(.joined(reply, node: nodeA, isRejoin: true))])
        #expect(
            run.receive(.newMessage(room: tea.id, message(2))) == [.notify(.message(message(2)))])
    }

    @Test("leaving notifies the node and drops unacknowledged lines")
    func leaves() {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        #expect(run.step(.leaveRoom) == [.send(.leaveRoom(room: tea.id, user: "ann"))])
        #expect(run.session.lines == [])
        #expect(run.receive(.newMessage(room: tea.id, message(1))) == [])
        #expect(run.receive(.left(room: tea.id, user: "ann")) == [.notify(.left)])
        _ = run.step(.ended(reason: "lost"))
        #expect(run.step(.join(tea)) == [])
        #expect(run.step(.leaveRoom) == [.notify(.left)])
    }

    @Test("a pending list request is repeated on the next connection")
    func lists() {
        var run = SessionRun()
        _ = run.step(.connect)
        _ = run.step(.opened)
        #expect(run.step(.list) == [.send(.discoverRooms)])
        #expect(run.step(.received(.failed(.unavailable))) == [.notify(.waiting(.unavailable))])
        #expect(run.tick() == [.send(.discoverRooms)])
        _ = run.step(.ended(reason: "lost"))
        _ = run.tick()
        #expect(run.step(.opened) == [.notify(.connected(nodeB)), .send(.discoverRooms)])
        #expect(run.receive(.globalRoomsList([tea])) == [.notify(.rooms([tea]))])
        #expect(run.receive(.globalRoomsList([tea])) == [])
    }

    @Test("a silent or unresponsive node is abandoned")
    func deadNodes() {
        var run = SessionRun()
        run.joinTea()
        run.now = run.now + .seconds(40)
        #expect(run.step(.tick(lastReceivedAt: run.now)) == [])
        #expect(run.tick() == [.abandon(reason: "silent for 50 s")])
        #expect(run.now == .zero + .seconds(90))
        run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        #expect(run.tick() == [.abandon(reason: "no answer for 12 s")])
    }

    @Test("finishing waits until every line is acknowledged and echoed")
    func finishes() {
        var run = SessionRun(retryPolicy: .time(.seconds(10)))
        run.joinTea()
        _ = run.step(.sendLine("one"))
        #expect(run.step(.finish) == [])
        #expect(run.step(.sendLine("too late")) == [])
        #expect(run.receive(sent(tea, 1, "ff-1")) == [])
        #expect(
            run.receive(.newMessage(room: tea.id, message(1, "ann", "one")))
                == [.notify(.message(message(1, "ann", "one"))), .close])
        #expect(run.step(.ended(reason: "closed with 1000")) == [.notify(.finished)])
    }

    @Test("finishing does not wait forever for the echo of an acknowledged line")
    func finishesWithoutEcho() {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        _ = run.receive(sent(tea, 1, "ff-1"))
        _ = run.step(.finish)
        #expect(run.tick() == [.close])
    }

    @Test("finishing with undeliverable lines gives up and reports their count")
    func finishesUndelivered() {
        var run = SessionRun(retryPolicy: .time(.seconds(10)))
        run.joinTea()
        _ = run.step(.sendLine("one"))
        _ = run.step(.ended(reason: "lost"))
        _ = run.step(.finish)
        run.now = run.now + .seconds(10)
        #expect(
            run.step(.tick(lastReceivedAt: nil)).first
                == .notify(
                    .gaveUp(reason: "no node was available for 10 s; 1 lines were not acknowledged")
                ))
    }

    @Test("finishing gives up when a connected node accepts no line within the time limit")
    func finishesWithoutLeader() {
        var run = SessionRun([nodeA], retryPolicy: .time(.seconds(10)))
        run.joinTea()
        _ = run.step(.sendLine("one"))
        _ = run.step(.sendLine("two"))
        _ = run.step(.finish)
        run.now = run.now + .seconds(9)
        _ = run.receive(sent(tea, 1, "ff-1"))
        run.now = run.now + .seconds(9)
        _ = run.receive(.messageFailed(room: tea.id, clientMessageID: "ff-2", .unavailable))
        #expect(run.step(.tick(lastReceivedAt: run.now)) == [])
        run.now = run.now + .seconds(1)
        #expect(
            run.step(.tick(lastReceivedAt: run.now)) == [
                .notify(
                    .gaveUp(reason: "no node was available for 10 s; 1 lines were not acknowledged")
                ),
                .close,
            ])
    }

    @Test("finishing before any connection is immediate")
    func finishesAtOnce() {
        var run = SessionRun()
        #expect(run.step(.finish) == [.notify(.finished)])
    }
}
