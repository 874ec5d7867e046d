import Protocols

/// A chat request over either transport.
protocol FieldSource {
    /// The value of a field, or its default.
    subscript<Value: MessageValue>(field: Field<Value>) -> Value { get }
}

extension FieldSource {
    var edit: MessageEdit {
        MessageEdit(content: self[RoomFields.newContent], data: self[RoomFields.newData] ?? .keep)
    }

    var historyRange: HistoryRange {
        HistoryRange(
            before: self[RoomFields.before].map(inEpoch),
            after: self[RoomFields.after].map(inEpoch),
            limit: self[RoomFields.historyLimit])
    }

    var sequence: UInt64 {
        let epoch = self[RoomFields.epoch]
        return History.sequence(sent: self[RoomFields.sequence], epoch: epoch)
    }

    func inEpoch(_ number: UInt64) -> UInt64 {
        History.sequence(sent: number, epoch: self[RoomFields.epoch])
    }
}

extension History {
    /// The sequence number for a client's number and epoch. Values beyond the possible ones stay so.
    static func sequence(sent number: UInt64, epoch: UInt64?) -> UInt64 {
        sequence(
            of: min(number, numberInEpoch(of: .max)),
            in: epoch.map { min($0, currentEpoch - 1) } ?? currentEpoch)
    }
}
