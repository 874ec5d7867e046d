/// Identifies an item of a service, such as a lock or a queue.
public struct ServiceKey: Comparable, Sendable {
    /// See `Service.number`.
    package let service: UInt8
    package let key: TextKey

    package init(_ service: UInt8, _ key: TextKey) {
        self.service = service
        self.key = key
    }

    public static func < (a: ServiceKey, b: ServiceKey) -> Bool {
        a.service == b.service ? a.key < b.key : a.service < b.service
    }
}
