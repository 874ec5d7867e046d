import Protocols

/// The end of a log that `parley restore --before-entry` leaves out.
struct DiscardedEntries {
    private let first: UInt64
    private let entries: [Entry]

    private static let maximumListed = 20

    /// Removes the entry `first` and all later ones from the content of a data directory.
    init(from first: UInt64, of durable: inout DurableState) throws(BackupError) {
        let start = durable.snapshot?.point.index.rawValue ?? 0
        let last = durable.entries.last?.index.rawValue ?? start
        guard first > start else {
            throw .init(
                "the snapshot in this directory already includes the entries up to \(start): restore a backup from before entry \(first)"
            )
        }
        // A node may apply an entry that only the other members have written so far.
        guard first <= last + 1 else {
            throw .init(
                "the log in this directory ends at entry \(last): use the directory of a member that has entry \(first - 1)"
            )
        }
        self.first = first
        entries = durable.entries.filter { $0.index.rawValue >= first }
        durable.entries.removeLast(entries.count)
    }

    /// Says what is lost. The services do not decode their commands, because that may be what crashes.
    var report: [String] {
        guard let last = entries.last else {
            return [
                "Discarded nothing here: only other members have entry \(first) and later ones."
            ]
        }
        let requests = entries.filter { $0.kind == .command }.flatMap { entry in
            Command.all(in: entry.payload).compactMap(Self.describe).map {
                "  entry \(entry.index.rawValue): \($0)"
            }
        }
        let unlisted = requests.count - Self.maximumListed
        let summary =
            "Discarded entries \(first) to \(last.index.rawValue), with \(requests.count) "
            + (requests.count == 1 ? "request" : "requests")
            + ". Other members may have later ones."
        return [summary] + requests.prefix(Self.maximumListed)
            + (unlisted > 0 ? ["  and \(unlisted) more"] : [])
    }

    private static func describe(_ command: Command) -> String? {
        guard case .service(let message) = command.operation else { return nil }
        let parts = message.operations.flatMap { $0.batch?.commands ?? [$0] }
        let names = parts.prefix(3).map {
            "\(Services.empty.type(of: $0.service)?.name ?? "unknown") \($0.key.debugDescription)"
        }
        return names.joined(separator: ", ")
            + (parts.count > 3 ? " and \(parts.count - 3) more" : "")
            + (command.caller.map { ", from \($0.debugDescription)" } ?? "")
    }
}
