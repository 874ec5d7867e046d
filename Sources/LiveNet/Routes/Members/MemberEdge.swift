import LiveCodecs
import Protocols

/// Cluster membership over HTTP. A request sets the desired state, and the leader changes the
/// membership step by step. `GET /cluster` shows the progress.
///
/// ```
/// GET    /members                                     all members, and nodes that ask to join
/// PUT    /members/node3.2  {"replaces": "node3"}      adds node3.2 in place of node3
/// DELETE /members/node2                               removes node2 permanently
/// POST   /members/node2/lead                          transfers leadership to node2
/// ```
public enum MemberEdge: ServiceEdge {
    public static var service: UInt8 { Members.number }
    public static var name: String { "member" }

    public static let routes = [
        HTTPRoute(
            "member.list", .get, "/members", "List the known nodes and their desired membership",
            responses: [.ok("all of them", list)]
        ) { _ in ServiceMessage(Members.self, "", query: Nothing()) },
        HTTPRoute(
            "member.add", .put, "/members/{node}",
            "Add a node that asks to join, perhaps in the place of another",
            path: [node], body: .optional([replaced]), responses: accepted
        ) { .member($0[node], .add(replacing: $0[replaced])) },
        HTTPRoute(
            "member.remove", .delete, "/members/{node}",
            "Remove a member for good, once no data depends on it", path: [node],
            query: [acceptsLoss], responses: accepted
        ) { .member($0[node], $0[acceptsLoss] ? .removeAcceptingLoss : .remove) },
        HTTPRoute(
            "member.lead", .post, "/members/{node}/lead", "Transfer leadership to a member",
            path: [node], responses: accepted
        ) { .member($0[node], .lead) },
    ]

    private static let nodeName = FieldType.parsed("the name of a node", example: "node3.2") {
        NodeID(name: $0)
    }
    private static let node = Field(required: "node", nodeName, "The name of the node.")
    private static let replaced = Field(
        "replaces", nodeName, "The member that leaves once the new one has caught up.")
    private static let acceptsLoss = Field(
        "accept_loss", .boolean, default: false,
        "Remove it without waiting for the others to verify their copies, and even if it may have "
            + "the only good copy of some data.")

    private static let row = Shape<MemberRow> {
        $0.member("name", "The name of the node.") { $0.id }
        $0.member("address", "Where the other nodes reach it.") { $0.address.unlessEmpty }
        $0.member("wanted", "`member` or `gone`, if an operator has decided.") {
            wanted($0.desiredState)
        }
    }
    private static let list = Shape<[MemberRow]> {
        $0.list("members", of: row, "The members, and the nodes that ask to join.") { $0 }
    }
    private static let pending = Shape.status("accepted")
    private static let accepted = [
        HTTPResponseSpec(202, "it will be done; GET /cluster shows how far it is", pending.schema),
        HTTPResponseSpec(
            400, "the request is invalid, or the node to remove or replace is unknown"),
        HTTPResponseSpec(404, "the node to add or to make leader is unknown"),
        HTTPResponseSpec(409, "it cannot be done now, or data may be lost with the member"),
    ]

    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        switch answer.answer(of: Members.self) {
        case .rows(let rows)?: return list.response(rows)
        case .accepted?: return pending.response((), status: .accepted)
        case .unknown?:
            return HTTPProblem(
                .notFound, "No such node",
                "\(answer.key) is unknown, or was permanently removed: \(HTTPAdvice.listMembers.rawValue)."
            ).response
        case .refused?:
            return HTTPProblem(.conflict, "Another directory", "\(answer.key) is another node.")
                .response
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    private static func wanted(_ state: MemberRow.DesiredState) -> String? {
        switch state {
        case .none: nil
        case .stays: "member"
        case .leaves: "gone"
        }
    }
}
