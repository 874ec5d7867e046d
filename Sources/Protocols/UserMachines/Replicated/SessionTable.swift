/// The payload of a `command` entry. A retry has the same origin, boot and sequence number.
struct Proposal: Equatable, Sendable {
    /// The host that took the request.
    let origin: NodeID
    let boot: Boot
    /// Increases within the boot.
    let sequence: UInt64
    /// The origin no longer waits for any lower sequence number.
    let floor: UInt64
    /// Nil if the entry only announces the boot, which ends the repair of a torn log.
    let command: [UInt8]?
}

extension Proposal: Wire {
    func write(to writer: inout ByteWriter) {
        writer.write(kind: 1, origin, boot, sequence, floor, command)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == 1 else { throw .malformed }
        self = try reader.read(Proposal.init(origin:boot:sequence:floor:command:))
    }
}

/// Recognizes commands that are in the log more than once (Ongaro's thesis, 6.3). It is part of the
/// replicated state.
///
/// Each host has one session, which its next boot replaces. So sessions need no expiry.
struct SessionTable: Equatable, Sendable {
    struct Session: Equatable, Sendable {
        let boot: Boot
        var floor: UInt64 = 0
        /// The encoded outputs from `floor` on. The origin needs them if it receives a snapshot
        /// instead of the entries.
        var outputs = OrderedMap<UInt64, [UInt8]>()
    }

    private(set) var sessions: SortedMap<NodeID, Session> = [:]

    /// Advances the origin's session. Returns false if the proposal was applied before, or if the
    /// origin has given up on it and it may have been.
    mutating func admit(_ proposal: Proposal) -> Bool {
        if sessions[proposal.origin].map({ $0.boot < proposal.boot }) ?? true {
            sessions[proposal.origin] = Session(boot: proposal.boot)
        }
        let isNew = sessions.update(proposal.origin) { session in
            guard session.boot == proposal.boot else { return false }
            session.floor = max(session.floor, proposal.floor)
            while let oldest = session.outputs.first, oldest.key < session.floor {
                _ = session.outputs.popFirst()
            }
            return proposal.sequence >= session.floor
                && !session.outputs.contains(proposal.sequence)
        }
        return isNew == true
    }

    /// Records the output of a proposal that was just admitted.
    mutating func record(_ output: [UInt8], of proposal: Proposal) {
        sessions.update(proposal.origin) { $0.outputs[proposal.sequence] = output }
    }
}

extension SessionTable: Wire {
    func write(to writer: inout ByteWriter) {
        writer.write(count: sessions.count)
        for (origin, session) in sessions {
            writer.write(fields: origin, session.boot, session.floor)
            writer.write(count: session.outputs.count)
            for (sequence, output) in session.outputs { writer.write(fields: sequence, output) }
        }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        for _ in 0..<(try reader.count(limit: MembershipPayload.memberLimit)) {
            let origin: NodeID = try reader.read()
            var session = Session(boot: try reader.read(), floor: try reader.read())
            for _ in 0..<(try reader.count(limit: reader.remaining)) {
                let sequence = try reader.number()
                session.outputs[sequence] = try reader.byteString()
            }
            sessions[origin] = session
        }
    }
}
