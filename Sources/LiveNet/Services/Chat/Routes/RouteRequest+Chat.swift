import LiveCodecs
import Protocols

// Turns the requests of `ChatEdge`'s routes into commands and queries.
extension RouteRequest: FieldSource {
    /// A command for the room in the path.
    func roomCommand(_ action: RoomCommand.Action) throws(HTTPProblem) -> ServiceMessage {
        .room(self[RoomFields.room].description, RoomCommand(action, by: try actingUser()))
    }

    /// A query about the room in the path.
    func roomQuery(_ subject: ChatQuery.Subject) throws(HTTPProblem) -> ServiceMessage {
        .room(self[RoomFields.room].description, query: ChatQuery(subject, by: try actingUser()))
    }

    func roomCreation() throws(HTTPProblem) -> ServiceMessage {
        let name = self[RoomFields.roomName]
        let users = self[RoomFields.users]
        var command = RoomCommand.creation(
            description: self[RoomFields.description],
            users: self[RoomFields.isPrivate] ? users : nil,
            roles: self[RoomFields.roles].map { ($0.user, $0.role) }, by: self[RoomFields.creator])
        command.data = self[RoomFields.data]
        // Only the number of names in both fields together is still unchecked.
        if let fault = command.fault(for: name) { throw .invalid("roles", fault) }
        return .room(name, command)
    }

    func roomUpdate() throws(HTTPProblem) -> ServiceMessage {
        let update = RoomEdit(
            description: self[RoomFields.newDescription], data: self[RoomFields.newData] ?? .keep)
        guard update != RoomEdit() else {
            throw .invalid("body", "An update needs \"description\", \"data\" or both.")
        }
        return try roomCommand(.update(update))
    }

    func messageEdit() throws(HTTPProblem) -> ServiceMessage {
        guard edit != MessageEdit() else {
            throw .invalid("body", "An edit needs \"content\", \"data\" or both.")
        }
        return try roomCommand(.edit(sequence: sequence, edit))
    }

    func signal(to target: Signal.Target) throws(HTTPProblem) -> ServiceMessage {
        ServiceMessage(
            Signal(
                to: target, from: try actingUser(), name: self[RoomFields.signalName],
                data: self[RoomFields.data]))
    }

    var paging: Paging {
        Paging(after: self[CommonFields.after], limit: self[RoomFields.listLimit])
    }

    /// Throws if the request has none, but seems to name one in the wrong way.
    func actingUser() throws(HTTPProblem) -> String? {
        let user = self[RoomFields.actingUser]
        guard user == nil, let name = ignoredNames.first(where: RoomFields.suggestsUser) else {
            return user
        }
        throw .invalid(
            "body",
            "\"\(name.prefix(64))\" is not understood here. The acting user is \"username\", in the "
                + "body if the route has one.")
    }
}

extension HTTPProblem {
    /// The problem of a request about a room.
    init(inRoom error: RequestError) {
        self.init(error)
        detail = "\(error.roomExplanation)"
        if error == .alreadyAcknowledged { status = HTTPStatus(422) }
    }
}
