import Protocols
import Testing

@testable import SimulationSupport

@Suite("Provisional deliveries")
struct ProvisionalDeliveryTests {
    private var receive: QueueCommand {
        var options = ReceiveOptions()
        (options.wait, options.isProvisional) = (.seconds(60), true)
        return .receive(options)
    }

    /// A job with one attempt, which a waiting worker has got with receipt 2-3.
    private func offered() throws -> ServiceLog<Queues> {
        var table = ServiceLog<Queues>()
        _ = table.apply(receive)
        table.send("{}") { $0.attempts = 1 }
        table.service = try table.service.restored()
        return table
    }

    @Test("an unconfirmed delivery is refunded after a second, and cannot be confirmed later")
    func unconfirmed() throws {
        var table = try offered()
        table.expire(at: 1)
        let job = try #require(table.job(2))
        #expect(job.state == .ready && job.deliveries == 0 && job.history.isEmpty)
        #expect(table.apply(.extend(QueueReceipt(message: 2, delivery: 3), .seconds(5))) == .stale)
        // This one need not wait, so it gets its whole lease.
        _ = table.apply(receive)
        table.expire(at: 30)
        #expect(table.job(2)?.state == .active)
    }

    @Test("a confirmed delivery is never refunded")
    func confirmed() throws {
        var table = try offered()
        #expect(
            table.apply(.extend(QueueReceipt(message: 2, delivery: 3), .seconds(5))) == .extended)
        table.cancel(1)
        table.expire(at: 5)
        #expect(table.job(2)?.state == .dead)
    }

    @Test("so many deliveries that some are packed are all refunded")
    func packed() {
        var table = ServiceLog<Queues>()
        for _ in 0..<1_100 {
            _ = table.apply(receive)
            table.send("{}") { $0.attempts = 1 }
        }
        for _ in 0..<2 { table.expire(at: 1) }
        #expect(table.view().ready == 1_100)
    }
}
