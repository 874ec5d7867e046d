/// The workload and the checker with which the simulator tests a service.
package struct ServiceSimulation: Sendable {
    /// The service's number.
    package let service: UInt8
    /// Whether clients may use the service over HTTP.
    package let speaksHTTP: Bool
    package var workload: any ServiceWorkload.Type
    package let makeChecker: @Sendable () -> any ServiceChecker

    public init<Workload: ServiceWorkload>(
        _ service: UInt8, speaksHTTP: Bool = true,
        _ workload: Workload.Type,
        makeChecker: @escaping @Sendable () -> any ServiceChecker
    ) {
        self.service = service
        self.speaksHTTP = speaksHTTP
        self.workload = workload
        self.makeChecker = makeChecker
    }

    /// A further workload, which the checkers of `makeServiceCheckers` judge. It has none of its own:
    /// `makeChecker` is called only for the entries of `serviceSimulations`.
    package init(_ service: UInt8, _ workload: (some ServiceWorkload).Type) {
        self.init(service, workload) { preconditionFailure("this workload has no checker") }
    }
}
