import Protocols

@testable import ParleyNodeBase

/// Identifies a replicated state, and the effects of all entries that led to it.
struct StatePin: Equatable, CustomStringConvertible {
    let index: LogIndex
    let version: UInt32
    let rollingDigest: UInt64
    let stateHash: UInt64

    /// The form in `Pins.txt`.
    var description: String {
        "\(index.rawValue) \(version) \(String(rollingDigest, radix: 16)) "
            + String(stateHash, radix: 16)
    }
}

extension StatePin {
    /// Loads all blocks, so that it does not matter which of them a node has evicted.
    init(_ state: ReplicatedState, blocks: (BlockName) -> DataBlock? = { _ in nil }) throws {
        var state = state
        guard state.services.loadAll(blocks) else { throw BackupDefect.lacksBlocks }
        var digest = Digest()
        for chunk in Self.core(of: state) { digest.combine(chunk) }
        // Empty services are left out, so that a release that adds one has the same hash.
        let empty = ReplicatedState(limits: state.limits).services
        for number in 0...UInt8.max {
            guard let service = state.services.type(of: number) else { continue }
            let chunks = Self.chunks(of: service, in: state.services)
            guard chunks != Self.chunks(of: service, in: empty) else { continue }
            digest.combine(Int(number))
            for chunk in chunks { digest.combine(chunk) }
        }
        self.init(
            index: state.applied.index, version: state.clusterVersion,
            rollingDigest: state.rollingDigest, stateHash: digest.value)
    }

    /// Everything but the services, including what the snapshots of older versions omit.
    private static func core(of state: ReplicatedState) -> [[UInt8]] {
        encode { writer in
            writer.item {
                $0.write(fields: state.stamp, state.applied, state.epoch, state.founders)
                $0.write(fields: state.members, state.learners, state.sessions.closing)
                for checkpoint in state.checkpoints { $0.write(checkpoint.encoded()) }
            }
            state.sessions.encodeNodes(into: &writer)
            for (id, session) in state.sessions.table { session.encode(id, into: &writer) }
        }
    }

    private static func chunks<S: Service>(of _: S.Type, in table: ServiceTable) -> [[UInt8]] {
        encode { writer in
            var parts = table.state(of: S.self)!.makeParts()
            while parts.writeNext(to: &writer) {}
        }
    }

    private static func encode(_ body: (inout SnapshotWriter) -> Void) -> [[UInt8]] {
        var writer = SnapshotWriter()
        // `finish` writes the length into these bytes.
        writer.item { $0.bytes += [UInt8](repeating: 0, count: 9) }
        body(&writer)
        return writer.finish()
    }
}
