extension ClientRequest {
    /// Reads a register.
    public static func readRegister(key: String) -> ClientRequest {
        .service(ServiceMessage(Registers.self, key, query: Nothing()), request: nil)
    }

    /// Writes a register. With a session and a number, the write happens once, however
    /// often the client retries.
    public static func writeRegister(
        key: String, _ operation: RegisterOperation, request: RequestNumbering?
    ) -> ClientRequest {
        .service(ServiceMessage(Registers.self, key, command: operation), request: request)
    }
}
