import Protocols
import SimNet
import Testing

@testable import SimulationSupport

@Suite("The checks of watchers")
struct WatchCheckerTests {
    private let query = ServiceMessage(
        Registers.self, "a", query: .list(KeyListing(isWatched: true)))

    /// A list with one register; version 0 leaves it out.
    private func page(_ version: UInt64) -> ServiceMessage {
        let registers = [NamedRegister("a1", RegisterValue(version: version))]
        return query.answer(RegisterAnswer.list(version > 0 ? registers : [], next: nil).encoded())
    }

    @Test("a watcher may skip versions, but neither go back nor see a removed version again")
    func order() {
        func accepts(_ versions: [UInt64]) -> Bool {
            var checker = WatchChecker()
            return versions.allSatisfy {
                (try? checker.onAnswer(page($0), to: query, ClientID(0), at: .zero)) != nil
            }
        }
        #expect(accepts([0, 1, 1, 4, 0, 0, 5]))
        #expect(!accepts([2, 1]))
        #expect(!accepts([2, 0, 2]))
    }

    @Test("a watcher is current only once it has seen the last change")
    func current() {
        var options = WorkloadOptions()
        options.watched = WatchedQuery(query, wait: .seconds(60))
        var watcher = WatchWorkload(options, ClientID(0))
        var driver = StateDriver()
        driver.run(driver.openNode(), 1, .register(key: "a1", .set(value: [])))
        for version: UInt64 in [0, 1] {
            #expect(!watcher.isCurrent(driver.state))
            let isAccepted = watcher.accept(page(version), to: query, isQuiescing: true)
            #expect(isAccepted)
        }
        #expect(watcher.isCurrent(driver.state))
        let known = driver.state.fingerprint(of: query)
        #expect(watcher.poll(query) == .watch(query, known: known, wait: .seconds(60)))
    }
}
