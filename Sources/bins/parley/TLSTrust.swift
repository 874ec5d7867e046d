import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// Decides when `parley` uses TLS and which certificate authorities it trusts: those in the file
/// PARLEY_CA, else the one that `parley up` created, else the system's.
enum TLSTrust {
    private static let localAuthority = ".parley/tls/ca.crt"
    /// The ports of the nodes that `parley up` starts.
    private static let localPorts: Set<UInt16> = [8001, 8002, 8003, 8081, 8082, 8083]

    /// The TLS context for a connection to this address; nil for plaintext.
    static func context(
        host: String, port: UInt16, isRequested: Bool
    ) throws(UsageError) -> TLSContext? {
        let configured = getenv("PARLEY_CA").map { SettingValue.path(String(cString: $0)) } ?? ""
        let isLocal = host == "127.0.0.1" && localPorts.contains(port)
        let hasLocalAuthority = isLocal && access(localAuthority, R_OK) == 0
        guard isRequested || hasLocalAuthority else { return nil }
        guard hasLocalAuthority || !configured.isEmpty else {
            do { return try TLSContext.client(trusting: nil) } catch {
                throw UsageError("\(error)")
            }
        }
        let path = configured.isEmpty ? localAuthority : configured
        guard let pem = Files.contents(of: path) else {
            throw UsageError(
                "cannot read the CA certificates in \(path): \(String(cString: strerror(errno)))")
        }
        do { return try TLSContext.client(authorities: pem) } catch {
            throw UsageError("cannot read the CA certificates in \(path): it \(error)")
        }
    }
}
