/// The parts of the nodes' explanations that only a user of HTTP can follow.
///
/// `parley` replaces each with advice of its own, so an explanation that names a route or a
/// parameter must use one of these.
package enum HTTPAdvice: String, CaseIterable, Sendable {
    case findRoom = "This is not the ID of a room. GET /rooms?name= finds a room by name"
    case listMembers = "GET /members lists all nodes"
    case listRoutes = "GET /openapi.yaml lists the routes"
    case waitForLock = "Add ?wait= with a number of seconds to wait for it"
    case acceptLoss = ", or with ?accept_loss=true"
}
