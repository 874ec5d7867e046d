/// The services of every node.
public enum Services {
    /// Their state before the first command. Chat comes first; add a new service at the end.
    public static let empty = ServiceTable([
        Registers.self, Locks.self, Queues.self, Cache.self, IdempotencyKeys.self, Images.self,
        Members.self, Revocations.self, Calls.self,
    ])

    /// By number. Each call on `empty` would copy that table.
    private static let types = (0...UInt8.max).map(empty.type)
    private static let versions = (0...UInt8.max).map { empty.since($0) }
    /// The services for operators.
    static let administrative = (0...UInt8.max).filter { scope(of: $0) == Permission.node }

    public static func traits(of request: ServiceMessage) -> CommandTraits {
        types[Int(request.service)]?.traits(ofEncoded: request) ?? CommandTraits(isValid: false)
    }

    public static func reach(of request: ServiceMessage) -> KeyReach {
        types[Int(request.service)]?.reach(of: request) ?? .key
    }

    /// The first cluster version that supports the service.
    public static func since(_ service: UInt8) -> UInt32 { versions[Int(service)] }

    /// The service's name in tokens. Only a token for everything covers an unknown service.
    public static func scope(of service: UInt8) -> String {
        types[Int(service)]?.scope ?? Permission.everything
    }
}

extension ServiceMessage: CustomStringConvertible {
    public var description: String {
        if let call {
            var plain = self
            plain.call = nil
            return "\(plain), \(call.isAttempt ? "attempt" : "call") \(call)"
        }
        if let bulk { return "bulk \(bulk.items)" }
        if let batch { return "batch \(batch)" }
        if let batchAnswer { return "batch \(batchAnswer)" }
        if let bulkAnswer { return "bulk \(bulkAnswer)" }
        return Services.empty.type(of: service)?.describe(self)
            ?? "service \(service), \(key): \(body.count) bytes"
    }
}

extension ReplicatedState {
    /// Creates the state before the first entry, with all services.
    public init(
        limits: StateLimits = StateLimits(), checkpointEntries: UInt64 = 1_024,
        newestVersion: UInt32 = NodeConfiguration.newestVersion
    ) {
        self.init(
            services: Services.empty, limits: limits, checkpointEntries: checkpointEntries,
            newestVersion: newestVersion)
    }

    /// Restores the state of a snapshot; throws on anything that `snapshotChunks` does not write.
    public init(
        snapshotChunks chunks: [[UInt8]], limits: StateLimits = StateLimits(),
        checkpointEntries: UInt64 = 1_024,
        newestVersion: UInt32 = NodeConfiguration.newestVersion
    ) throws(DecodeError) {
        var decoder = try StateDecoder(
            chunks,
            into: ReplicatedState(
                limits: limits, checkpointEntries: checkpointEntries, newestVersion: newestVersion))
        _ = try decoder.decode(for: .max)
        self = decoder.state
    }
}
