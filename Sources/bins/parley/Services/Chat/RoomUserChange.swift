import LiveCodecs
import LiveLoop
import Protocols
import TerminalClient

/// An action of `parley room` that changes one user's place in a room, and then says what holds.
struct RoomUserChange {
    enum Action: String {
        case add
        case remove
        case subscribe
        case unsubscribe
        case mute
        case ban
        case unrestrict
    }

    let action: Action
    /// An ID or a name.
    let room: String
    let user: String
    /// For `add`.
    let query: String
    let terms: RestrictionTerms

    private var restriction: Restriction { action == .ban ? .banned : .muted }

    /// Returns the exit code.
    func send(to nodes: NodeClient) throws -> Int32 {
        let (method, list, query) =
            switch action {
            case .add: ("PUT", "users", query)
            case .remove: ("DELETE", "users", "")
            case .subscribe: ("PUT", "subscribers", "")
            case .unsubscribe: ("DELETE", "subscribers", "")
            case .mute, .ban: ("PUT", "restrictions", terms.query(for: restriction))
            case .unrestrict: ("DELETE", "restrictions", "")
            }
        let id = try nodes.roomID(of: room)
        let path = "/rooms/\(pathSegment(id))/\(list)/\(pathSegment(user))\(query)"
        do {
            let response = try nodes.request(method, path, terms.body)
            return try nodes.show(response) { _ in outcome(JSONObject(response.body)) }
        } catch HTTPClient.Failure.unavailable(let reason) where terms != RestrictionTerms() {
            // A node does not say that this is why it is unavailable.
            throw HTTPClient.Failure.unavailable(
                "\(reason). During an update, --for and --reason work only once it is complete")
        }
    }

    /// A node does not say whether anything has changed, so this describes the state.
    private func outcome(_ response: JSONObject) -> String {
        switch action {
        case .add:
            let role = response.string("role").map { ", as \($0)" } ?? ""
            return "\(user) is on the list of \(room)\(role)."
        case .remove: return "\(user) is not on the list of \(room)."
        case .subscribe: return "\(user) is subscribed to \(room)."
        case .unsubscribe: return "\(user) is not subscribed to \(room)."
        case .unrestrict: return "\(user) is neither muted nor banned in \(room)."
        case .mute, .ban:
            let records = response.restrictions
            let parts = records.map {
                "\($0.cell("restriction")) in \(room)"
                    + (RestrictionDetails($0)?.text(ifEndless: " until it is lifted") ?? "")
            }
            let state = "\(user) is \(parts.joined(separator: ", and then "))."
            guard !records.contains(where: isRequested) else { return state }
            return state
                + " Nothing has changed, because that already covers this \(action); to replace it, "
                + "run parley room unrestrict first."
        }
    }

    private func isRequested(_ record: JSONObject) -> Bool {
        let duration = RestrictionDetails(record).flatMap { details in
            details.until.map { $0.milliseconds - details.at.milliseconds }
        }
        return record.cell("restriction") == restriction.name
            && duration == terms.duration?.milliseconds
    }
}

extension RestrictionTerms {
    func query(for restriction: Restriction) -> String {
        "?restriction=\(restriction.name)" + (duration.map { "&duration=\($0.inSeconds)" } ?? "")
    }

    var body: [UInt8] { reason.isEmpty ? [] : JSONWriter.object { $0.field("reason", reason) } }
}

extension JSONObject {
    /// For an object that describes a user's restriction: itself, and the one that follows, if any.
    var restrictions: [JSONObject] { [self] + objects("followed_by") }
}
