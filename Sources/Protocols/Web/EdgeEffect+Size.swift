extension EdgeEffect {
    /// About how much of a client's input the effect holds, for the time that it is deferred.
    public var heldBytes: Int {
        switch self {
        case .request(let request), .head(let request, _), .refusing(let request):
            request.fields.pairs.reduce(request.target.utf8.count + request.body.count) {
                $0 + $1.name.utf8.count + $1.value.utf8.count
            }
        case .part(let bytes), .text(let bytes), .binary(let bytes), .compressed(_, let bytes):
            // The effect and its array take memory, too.
            bytes.count + 96
        default: 0
        }
    }
}
