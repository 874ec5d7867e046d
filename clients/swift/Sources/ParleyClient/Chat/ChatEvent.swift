import Foundation

/// A WebSocket message from a node, with the fields of all types that the client reads.
struct ChatEvent: Decodable {
    struct Fields: Decodable {
        var roomId: String?
        var rooms: [Parley.RoomSummary]?
        var outdated: Bool?
        /// The cursor of the next page of rooms.
        var next: JSON?
        var members: [String]?
        var historyFrom: Int?
        var historyComplete: Bool?
        var messageId: String?
        var clientMessageId: String?
        var username: String?
        var content: String?
        var sequenceNumber: Int?
        var epoch: Int?
        var timestamp: String?
        var data: Payload?
        var revision: Int?
        var editedAt: String?
        var deleted: Bool?
        var changedBy: String?
        var description: String?
        var closed: Bool?
        var `private`: Bool?
        var role: String?
        /// The IDs of the rooms that have left an inbox.
        var removed: [String]?
        var reload: Bool?
        var name: String?
        var toUser: String?
        var readSequenceNumber: Int?
        var unreadCount: Int?
        var badgeCount: Int?
        var restriction: String?
        var restrictedAt: String?
        var restrictedUntil: String?
        var restrictionReason: String?
        var reason: String?
        var cause: String?
        var limit: JSON?
        var expiresIn: Double?
        var tokenExpiredAt: String?
        var tokenValidFrom: String?
        var errorCode: String?
        var error: String?
        var message: String?

        var restrictionDetails: RestrictionDetails {
            RestrictionDetails(
                at: Date(rfc3339: restrictedAt), until: Date(rfc3339: restrictedUntil),
                reason: restrictionReason)
        }

        /// The error for a message that tells of a removal or a ban.
        func removal(of user: String, from room: String, at node: String) -> ParleyError {
            let detail = "\(user) was \(cause ?? "removed") from the room \(room)."
            return ParleyError(
                detail, status: 403, node: node, reason: cause, restriction: restrictionDetails)
        }
    }

    /// `null` if `JSON` cannot represent it, such as 1e999. Otherwise one message would end the
    /// connection of all rooms, and again after each rejoin.
    struct Payload: Decodable, Equatable {
        let json: JSON

        init(from decoder: any Decoder) { json = (try? JSON(from: decoder)) ?? .null }
    }

    let type: String
    let data: Fields

    /// It converts the names of fields, but not the keys inside `JSON` values.
    static var decoder: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return decoder
    }

    init(_ text: Data) throws {
        guard let event = try? Self.decoder.decode(Self.self, from: text) else {
            throw ConnectionError("a WebSocket message is not from Parley")
        }
        self = event
    }

    var isRefusal: Bool { data.errorCode != nil || type == "error" }

    /// The node is healthy, but wants the client to slow down.
    var isThrottled: Bool {
        data.errorCode == "RATE_LIMITED" && data.limit != "user_rate"
            || data.errorCode == "OVERLOADED"
    }

    func error(from node: Node) -> ParleyError {
        let status = errorStatuses[data.errorCode ?? ""] ?? 400
        let kind: ParleyError.Kind =
            switch status {
            case 409: .conflict
            case 429, 507: isThrottled ? .unavailable : .full
            case 503: .unavailable
            case 504: .outcomeUnknown
            default: .other
            }
        let detail = data.error ?? data.message ?? data.errorCode ?? type
        var error = ParleyError(
            detail, kind: kind, status: status, node: node.address.url, reason: data.cause,
            restriction: data.restrictionDetails)
        error.concernsOneRoom = data.errorCode == "ADMIN_NODE_UNAVAILABLE"
        error.tokenTime = TokenTime(expiredAt: data.tokenExpiredAt, validFrom: data.tokenValidFrom)
        return error
    }
}
