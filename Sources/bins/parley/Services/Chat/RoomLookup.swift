import LiveCodecs
import ProgramKit
import Protocols

/// A node has refused to look up a room's name.
struct RoomLookupFailure: Error, CustomStringConvertible, ExitCodeProviding {
    let response: HTTPResponse

    var description: String { response.detail }
    var exitCode: Int32 { response.status.code < 500 ? 1 : 3 }
}

extension NodeClient {
    /// The ID of the room that has this ID, or else this name. If there is none, returns `text`, so
    /// that the node refuses the request itself.
    func roomID(of text: String) throws -> String {
        // A token may be allowed to use a room that it cannot describe, but a list is never forbidden.
        let response = try request("GET", "/rooms?name=\(pathSegment(text))")
        let mayBeID = UniqueID(text) != nil
        guard response.status == .ok || mayBeID else { throw RoomLookupFailure(response: response) }
        let named = JSONObject(response.body).objects("rooms").first {
            $0.cell("room_name").utf8.elementsEqual(text.utf8)
        }
        guard let named else { return text }
        if mayBeID {
            // Anybody who may create a room could name it after another one's ID.
            guard try !mayExist(room: text) else { return text }
            Output.error("parley: warning: no room has the ID \(text), so it is taken as a name")
        }
        return named.cell("room_id")
    }

    private func mayExist(room id: String) throws -> Bool {
        do {
            return try !request("GET", "/rooms/\(pathSegment(id))").isAbsent
        } catch is AccessRefusal {
            return true
        }
    }
}
