/// A kind of drawn client.
enum ClientKind: NamedChoice, Equatable {
    case chat
    /// Clients that create and delete rooms.
    case guests
    case images
    /// The clients of the entries of `serviceSimulations` for the service with this number.
    case service(UInt8)

    static let allCases: [ClientKind] = serviceSimulations.reduce(into: [.chat, .guests, .images]) {
        if !$0.contains(.service($1.service)) { $0.append(.service($1.service)) }
    }

    var name: String {
        switch self {
        case .chat: "chat"
        case .guests: "guests"
        case .images: "image"
        case .service(Batch.service): "batch"
        case .service(Bulk.service): "bulk"
        case .service(let number): Services.empty.type(of: number)?.name ?? "service\(number)"
        }
    }
}
