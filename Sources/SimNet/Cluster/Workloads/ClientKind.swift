/// A kind of client that `Workload.draw` creates at random from a seed. `Load.focus` selects among
/// them.
enum ClientKind: NamedChoice, Equatable {
    case chat
    /// Ordinary chat clients that create and delete short-lived rooms. They are unrelated to the guests
    /// of federation, who are users of another cluster.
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
