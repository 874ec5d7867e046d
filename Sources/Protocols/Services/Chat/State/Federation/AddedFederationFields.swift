// The fields of cluster version 29 follow a marker, where earlier versions have a flag. So a value
// without them keeps its bytes.

private let addedFieldsMarker: UInt8 = 0x40

extension ByteWriter {
    package mutating func write<Value: Wire>(addedFederationField value: Value?) {
        if let value { write(kind: addedFieldsMarker, value) }
    }
}

extension ByteReader {
    package mutating func addedFederationField<Value: Wire>() throws(DecodeError) -> Value? {
        var ahead = self
        guard try ahead.byte() == addedFieldsMarker else { return nil }
        self = ahead
        return try Value(from: &self)
    }
}
