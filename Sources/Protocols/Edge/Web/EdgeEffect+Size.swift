// Estimates the memory that deferred client input holds.

extension EdgeEffect {
    /// The approximate size of the client input that the effect retains while it is deferred.
    public var heldBytes: Int {
        switch self {
        case .request(let request), .head(let request, _), .refusing(let request):
            request.target.utf8.count + request.fields.textBytes + request.body.count
        case .part(let bytes), .text(let bytes), .binary(let bytes), .compressed(_, let bytes):
            // Include the overhead of the effect and its array.
            bytes.count + 96
        default: 0
        }
    }
}
