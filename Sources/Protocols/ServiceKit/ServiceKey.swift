/// What an entry of the log may have changed: a lock, a queue or the like.
public struct ServiceKey: Comparable, Sendable {
    /// The number of the service.
    package let service: UInt8
    package let key: TextKey

    package init(_ service: UInt8, _ key: TextKey) {
        self.service = service
        self.key = key
    }

    /// Orders by service, then by key.
    public static func < (a: ServiceKey, b: ServiceKey) -> Bool {
        a.service == b.service ? a.key < b.key : a.service < b.service
    }
}
