// The form of a message in a `HistoryBlock`:
//
//     plain       ID, time,                  user, content
//     with data   ID, time, 01 FF,           user, content, data
//     changed     ID, time, 01 FE, revision, user, content, data?, time of the edit?
//     by another  ID, time, 01 FD, revision, user, content, data?, time of the edit?, changed by
//
// No user's name begins like a marker, which is not UTF-8. A changed message without the time of an
// edit is deleted, or lost if its revision is 0.
extension ChatMessage {
    @inline(__always)
    func appendRecord(to bytes: inout [UInt8]) {
        guard !isPlain else { return bytes.append(bytes: record) }
        // Lend the bytes to the writer to avoid a copy.
        var writer = ByteWriter(capacity: 0)
        swap(&writer.bytes, &bytes)
        defer { swap(&writer.bytes, &bytes) }
        writer.write(fields: id, at)
        if revision == 0, let data {
            writer.writeExtensionMarker()
            return writer.write(fields: userText, contentText, data)
        }
        writer.bytes += [0x01, changedBy == nil ? 0xFE : 0xFD]
        writer.write(fields: revision, isLost ? "" : user, isDeleted ? "" : content, data, editedAt)
        if let changedBy { writer.write(changedBy) }
    }

    @inline(__always)
    init(record reader: inout ByteReader, sequence: UInt64) throws(DecodeError) {
        let id = try reader.uniqueID()
        let at = try WallTime(from: &reader)
        let marker = try reader.changeMarker()
        let hasData = try reader.skipExtensionMarker()
        self.init(
            id: id, sequence: sequence, user: try TextSlice(from: &reader),
            content: try reader.read(),
            at: at)
        if hasData { data = try reader.byteString() }
        guard let (revision, isByAnother) = marker else { return }
        let change = MessageChange(
            revision: revision, content: content, data: try reader.read(),
            editedAt: try reader.read())
        change.apply(to: &self)
        if isByAnother { changedBy = try reader.string() }
        if isLost {
            user = Self.lostContent
            content = Self.lostContent
        }
    }
}

extension ByteReader {
    /// Reads what follows the time in the record of a changed message; nil for any other.
    @inline(__always)
    mutating func changeMarker() throws(DecodeError) -> (revision: UInt64, isByAnother: Bool)? {
        guard remaining >= 2, bytes[offset] == 0x01, case let marker = bytes[offset + 1],
            marker == 0xFE || marker == 0xFD
        else { return nil }
        try skip(2)
        return (try number(), marker == 0xFD)
    }
}
