import LiveCodecs
import Protocols

/// The members of an operation of a batch or bulk, other than its method, path, body and key.
struct OperationMembers {
    /// Its own, and those of its `query`.
    var parameters: [RequestParameter] = []
    var headers: [RequestParameter] = []
}

/// Matches the members of a JSON object or a form to the fields of a route.
extension RouteRequest {
    typealias Member = (name: String, value: RawValue.Content)

    enum Place {
        case body
        case operation
        case operationHeaders
    }

    func read(_ members: OperationMembers, _ route: HTTPRoute) throws(HTTPProblem) {
        func readAll(_ list: [RequestParameter], at place: Place) throws(HTTPProblem) {
            try read(list.indices, at: place, route) {
                (list[$0].name, .json(list[$0].value[...], context.reader))
            }
        }
        if !members.parameters.isEmpty { try readAll(members.parameters, at: .operation) }
        if !members.headers.isEmpty { try readAll(members.headers, at: .operationHeaders) }
    }

    func read(
        _ positions: Range<Int>, at place: Place, _ route: HTTPRoute, _ member: (Int) -> Member
    ) throws(HTTPProblem) {
        let fields = place == .body ? route.memberFields : route.operationFields
        let bodyFieldCount = place == .body ? route.body.fields.count : 0
        var known: [String] = []
        var unknown: [String] = []
        for position in positions {
            let (name, value) = member(position)
            let isNull =
                if case .json(let bytes, _) = value { bytes.first == UInt8(ascii: "n") } else {
                    false
                }
            var index = fields.firstIndex { $0.memberName == name }
            if index == nil {
                try context.counts.addName()
                if known.isEmpty { known = fields.map(\.memberName) }
                index = FieldNames.meaning(of: name, among: known).flatMap(known.firstIndex)
                if index == nil, !isNull { unknown.append(name) }
            }
            guard let index, !isNull || fields[index].acceptsNull else { continue }
            if place == .body, fields[index].hasPriorityOverEcho, has(fields[index]),
                route.echoes.names(
                    in: positions.map { member($0).name }, known: fields.map(\.memberName)
                ).contains(name)
            {
                continue
            }
            try add(
                RawValue(field: fields[index], content: value, isParameter: index >= bodyFieldCount)
            )
        }
        guard !unknown.isEmpty else { return }
        if route.isChange {
            let sent = positions.map { member($0).name }
            try check(unknown, of: sent, at: place, among: fields, route)
        }
        ignoredNames += unknown
    }

    /// Throws unless a change may ignore all of the `unknown` names.
    private func check(
        _ unknown: [String], of sent: [String], at place: Place, among fields: [AnyField],
        _ route: HTTPRoute
    ) throws(HTTPProblem) {
        let refused: String?
        switch place {
        case .body:
            let accepted = route.echoes.names(in: sent, known: fields.map(\.memberName))
            refused = unknown.first { FieldNames.spelling(of: $0, among: accepted) == nil }
        case .operation: refused = unknown.first
        case .operationHeaders:
            // As in a request of its own, all headers are free but conditions.
            let conditions = CommonFields.writeConditions.map(\.memberName)
            refused = unknown.first { FieldNames.spelling(of: $0, among: conditions) != nil }
        }
        guard let refused else { return }
        let others = place == .operation ? NestedRequest.names : []
        throw .invalid(
            "body",
            "\"\(refused.prefix(ChatJSON.maximumEcho))\" is not understood by \(route.title)."
                + Self.hint(for: refused, among: fields, or: others))
    }
}
