/// Precedes the fields that a later cluster version added to a value, if any of them is set. It
/// stands where older cluster versions have a flag or a small tag, so other values keep their bytes.
let addedFieldsMarker: UInt8 = 0x40

extension ByteReader {
    /// Consumes the marker if it comes next.
    mutating func hasAddedFields(_ marker: UInt8 = addedFieldsMarker) -> Bool {
        var ahead = self
        guard (try? ahead.byte()) == marker else { return false }
        self = ahead
        return true
    }
}
