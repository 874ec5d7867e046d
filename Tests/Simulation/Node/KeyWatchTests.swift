import Protocols
import Testing

@testable import SimulationSupport

@Suite("Node: watches of values, registers and prefixes")
struct KeyWatchTests {
    /// A cluster whose watchers are at node 2, and whose writer is at node 3.
    private struct Watchers {
        var net = NodeNet.ready()

        mutating func change(_ command: ServiceMessage) {
            _ = net.send(3, net.connectClient(3), .service(command, request: nil))
            net.run(200)
        }

        mutating func watch(_ query: ServiceMessage) -> ConnectionID {
            let client = net.connectClient(2)
            let known = net[2].state.fingerprint(of: query)
            #expect(net.send(2, client, .watch(query, known: known, wait: .seconds(600))) == [])
            return client
        }

        /// The index in each watcher's answer; nil while it waits.
        func indexes(_ clients: [ConnectionID]) -> [UInt64?] {
            clients.map {
                guard case .reply(.answered(let answer))? = net.received(2, $0).first else {
                    return nil
                }
                return answer.answer(of: Cache.self)?.index
                    ?? answer.answer(of: Registers.self)?.index
            }
        }
    }

    private func registers(_ prefix: String) -> ServiceMessage {
        ServiceMessage(Registers.self, prefix, query: .list(KeyListing(isWatched: true)))
    }

    private func values(_ prefix: String) -> ServiceMessage {
        ServiceMessage(Cache.self, prefix, query: .list(KeyListing(isWatched: true)))
    }

    private func put(_ key: String, life: Interval? = nil) -> ServiceMessage {
        .cache(key, .put([49], ifVersion: nil, life: life))
    }

    @Test("a write wakes the watchers of its register and of all its prefixes, and no others")
    func write() {
        var watchers = Watchers()
        let register = watchers.watch(ServiceMessage(Registers.self, "a/b", query: .value))
        let prefixes = ["", "a/", "a/b"].map { watchers.watch(registers($0)) }
        let others = [registers("a/a"), registers("a/bc"), values("a/")].map { watchers.watch($0) }
        watchers.change(ServiceMessage(Registers.self, "a/b", command: .set(value: [])))
        let current = watchers.net[2].state.fingerprint(of: registers(""))
        #expect(watchers.indexes([register] + prefixes) == [1, current, current, current])
        #expect(current != 0 && watchers.net[2].base.watches.count == others.count)
    }

    @Test("a removal wakes the watchers of a register, unless it fails")
    func removal() {
        var watchers = Watchers()
        watchers.change(ServiceMessage(Registers.self, "a/b", command: .set(value: [])))
        let clients = [ServiceMessage(Registers.self, "a/b", query: .value), registers("a/")]
            .map { watchers.watch($0) }
        watchers.change(ServiceMessage(Registers.self, "a/b", command: .remove(ifVersion: 7)))
        #expect(watchers.indexes(clients) == [nil, nil])
        watchers.change(ServiceMessage(Registers.self, "a/b", command: .remove(ifVersion: 1)))
        #expect(watchers.indexes(clients) == [0, 0])
    }

    @Test("the removal of a prefix wakes the watchers above and below it")
    func removedPrefix() {
        var watchers = Watchers()
        watchers.change(put("a/b/c"))
        let clients = [values("a"), values("a/"), values("a/b/"), .cached("a/b/c")]
            .map { watchers.watch($0) }
        watchers.change(.cache("a/", .removePrefix))
        #expect(watchers.indexes(clients) == [0, 0, 0, 0])
    }

    @Test("a new lifetime does not wake the watcher of a value, and its end does")
    func expiry() {
        var watchers = Watchers()
        watchers.change(put("a/b"))
        let value = watchers.watch(.cached("a/b"))
        watchers.change(.cache("a/b", .touch(life: .seconds(3))))
        let clients = [value, watchers.watch(values("a/"))]
        #expect(watchers.indexes(clients) == [nil, nil])
        watchers.net.run(3_500)
        #expect(watchers.indexes(clients) == [0, 0])
    }
}
