// Creates the client for a script whose orders are raw requests. Only reads the plan.

extension Workload {
    /// The scripted client with this number, if the plan makes it a raw one.
    static func raw(_ number: Int, _ plan: Plan, _ options: Options, _ codecs: ByteCodecs?)
        -> SimClient?
    {
        guard plan.hasRawOrders,
            plan.orders(of: number).allSatisfy({ !$0.isForService && $0.room == nil })
        else { return nil }
        let end = ClientClock(options).reading(at: options.duration.nanoseconds)
        return .raw(
            RawClient(id: ClientID(number), codec: RequestNotation.Codec(codecs), endsAt: end))
    }
}
