/// How the simulator tests a service.
package struct ServiceProof: Sendable {
    /// The service's number.
    package let service: UInt8
    /// The first cluster version that has all that its clients need.
    package let since: UInt32
    /// Clients may use the service over HTTP.
    package let speaksHTTP: Bool
    /// Makes the part of a client that uses the service.
    package let makeUse: @Sendable (ServiceHabits, ClientID) -> any ServiceUse
    /// Makes the checker of all answers that its clients receive.
    package let makeChecker: @Sendable () -> any ServiceChecker

    public init<Use: ServiceUse>(
        _ service: UInt8, since: UInt32? = nil, speaksHTTP: Bool = true, _ use: Use.Type,
        makeChecker: @escaping @Sendable () -> any ServiceChecker
    ) {
        self.service = service
        self.since = since ?? Services.since(service)
        self.speaksHTTP = speaksHTTP
        makeUse = { Use($0, $1) }
        self.makeChecker = makeChecker
    }
}

/// How a simulated client uses one service. `ServiceClient` sends the requests and repeats them,
/// the same for all services.
public protocol ServiceUse: Equatable, Sendable {
    /// Makes the state of a client before its first request.
    init(_ habits: ServiceHabits, _ id: ClientID)
    /// True if the client has done all that it must do after the faults stop.
    var isSatisfied: Bool { get }
    /// Returns the next request. After the faults have stopped, `isLast` is true, and requests
    /// follow each other without pauses.
    mutating func next(_ operation: Int, isLast: Bool, _ prng: inout Prng) -> ServiceMessage
    /// The request for an order of a scenario; nil if the order does not concern the service.
    func request(for order: ClientOrder, _ operation: Int) -> ServiceMessage?
    /// Takes the answer to a request; returns false if it does not fit the request.
    mutating func take(
        _ answer: ServiceMessage, to request: ServiceMessage, isLast: Bool
    ) -> Bool
}

extension ServiceUse {
    public func request(for order: ClientOrder, _ operation: Int) -> ServiceMessage? { nil }
}

/// How a client of a service behaves.
public struct ServiceHabits: Equatable, Sendable {
    /// The names of the locks, queues or other things that it uses.
    public var keys: [String] = ["r0"]
    /// The mean pause between two operations.
    package var think = Interval.milliseconds(400)
    /// How long it waits for an answer.
    package var timeout = Interval.seconds(3)
    /// Whether it numbers its commands in a session.
    package var usesSession = true
    /// The most operations before the faults stop.
    public var operations = Int.max
    /// Whether it asks over HTTP.
    package var speaksHTTP = false
    /// Whether it only follows orders of a scenario. It sends each request once, to the node in the order.
    package var isScripted = false
    /// The beginning of its values; nil for its id.
    package var tag: String?
    /// The user in its tokens; nil for one that follows from its id.
    package var user: String?
    /// The factor by which the leases, delays and waits that it asks for are longer than usual.
    package var stretch: Int64 = 1

    package init() {}

    /// A text as a value that the client may store.
    package func value(_ text: String) -> [UInt8] { Array("\"\(text)\"".utf8) }

    /// A text as a message that the client may send.
    package func message(_ text: String) -> [UInt8] {
        Array("{\"data\":\"\(text)\"}".utf8)
    }

    /// A random time to ask for; one in ten is six times longer.
    package func time(_ milliseconds: Range<Int>, _ prng: inout Prng) -> Interval {
        let time = Interval.milliseconds(Int64(prng.int(in: milliseconds))) * stretch
        return prng.chance(1, in: 10) ? time * 6 : time
    }
}
