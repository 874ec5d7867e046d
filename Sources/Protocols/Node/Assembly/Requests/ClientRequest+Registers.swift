/// Shorthands that wrap a read or write of a register in a `ServiceMessage`.
extension ClientRequest {
    public static func readRegister(key: String) -> ClientRequest {
        .service(ServiceMessage(Registers.self, key, query: .value), request: nil)
    }

    /// With a session and a sequence number, the write happens once, however often the client
    /// retries.
    public static func writeRegister(
        key: String, _ operation: RegisterOperation, request: RequestNumbering?
    ) -> ClientRequest {
        .service(ServiceMessage(Registers.self, key, command: operation), request: request)
    }
}
