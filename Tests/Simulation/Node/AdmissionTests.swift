import Protocols
import Testing

@testable import ParleyNodeBase
@testable import ParleyServiceKit
@testable import ParleyStorage

@Suite("Admission, without a node")
struct AdmissionTests {
    private let ann = TextKey("web/ann")
    private let ben = TextKey("web/ben")
    private let client = ConnectionID(slot: 1, generation: 0)

    private func admission(_ configure: (inout NodeLimits) -> Void) -> Admission {
        var limits = NodeLimits.production
        configure(&limits)
        return Admission(limits, access: .closed)
    }

    private func at(_ milliseconds: Int) -> Instant { .zero + .milliseconds(Int64(milliseconds)) }

    @Test("over a long period, exactly the configured rate is accepted")
    func longRun() {
        var admission = admission { ($0.rateLimit, $0.rateBurst) = (50, 20) }
        let accepted = (0..<10_000).count {
            admission.checkConnection(client, cost: 1, at($0)) == nil
        }
        #expect(accepted == 519, "20 at once, then one each 20 ms")
    }

    @Test("an expensive request counts as several")
    func cost() {
        var admission = admission { ($0.rateLimit, $0.rateBurst) = (10, 20) }
        let limits = [(30, 0), (1, 1_000), (1, 1_200)].map {
            admission.checkConnection(client, cost: $0, at($1))
        }
        #expect(limits == [nil, .connectionRate, nil])
    }

    @Test(
        "schedules take up to half of their creator's rate",
        arguments: [(0, 20), (3, 14), (99, 10)])
    func schedules(runsPerSecond: Int, burst: Int) {
        var admission = admission { $0.callerRate = 10 }
        admission.moveConnection(from: nil, to: ann)
        let limits = (0...burst).map { _ in
            admission.checkCaller(
                RequestInfo(caller: ann), NodeLoad(), hourlyRuns: runsPerSecond * 3_600, .zero)
        }
        #expect(limits == Array(repeating: nil, count: burst) + [.callerRate])
    }

    @Test(
        "on a small disk, the caller who has filled it is told of its share, and others are admitted"
    )
    func shareOfDisk() {
        var admission = admission { _ in }
        admission.disks = DiskLimits(state: 1_000_000, allowance: 800)
        let change = StateChange(service: 4, keys: [TextKey("q")], bytes: 110_000, caller: ann.text)
        admission.updateLedger([change], isMetered: true)
        let limits = [(ann, 910_000), (ben, 910_000), (ben, 1_000_000)].map {
            admission.checkSpace(RequestInfo(caller: $0, growth: .full), NodeLoad(stateBytes: $1))
        }
        #expect(limits == [.stateShare, nil, .disk])
        // An eviction has moved nearly all of the state to that disk.
        #expect(admission.needsLedger(stateBytes: 1_000, storedBytes: 20_000_000))
        #expect(!admission.needsLedger(stateBytes: 1_000, storedBytes: 2_000_000))
    }

    @Test(
        "a caller gets all of the time alone, half beside a modest caller, and no more than an explicit limit",
        arguments: [(true, false, 100), (true, true, 50), (false, false, 20)])
    func spareTime(lends: Bool, hasCompany: Bool, percent: Int) {
        var budgets = admission { $0.lendsSpareWork = lends }.budgets
        var used = 0
        for time in 0..<20_000 {
            if hasCompany, time % 500 == 0 { budgets.demand.record(ben, at: at(time)) }
            budgets.demand.record(ann, at: at(time))
            guard budgets.mayStart(ann, pendingWork: 0, at(time)) else { continue }
            budgets.charge(1_000, to: ann, at(time))
            if time >= 10_000 { used += 1 }
        }
        #expect(abs(used - percent * 100) <= 2)
        // What was lent is not paid back when another caller arrives.
        budgets.demand.record(ben, at: at(20_000))
        #expect(budgets.mayStart(ann, pendingWork: 0, at(20_010)))
        #expect(budgets.mayStart(ben, pendingWork: 0, at(20_000)))
    }

    @Test("the entries that another node has admitted leave a debt shorter than the longest delay")
    func foreignEntries() {
        var budgets = admission { _ in }.budgets
        for time in 0..<20_000 {
            budgets.demand.record(ben, at: at(time))
            budgets.charge(1_000, to: ann, at(time))
        }
        budgets.demand.record(ben, at: at(21_000))
        #expect(
            [20_000, 21_100].map { budgets.mayStart(ann, pendingWork: 0, at($0)) } == [false, true])
    }
}
