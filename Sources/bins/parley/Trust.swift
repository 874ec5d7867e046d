import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// Decides when `parley` uses TLS and which certificate authorities it trusts: those in the file
/// PARLEY_CA, else the one that `make up` created, else the system's.
enum Trust {
    private static let localAuthority = ".parley/tls/ca.crt"
    /// The ports of the nodes that `make up` starts.
    private static let localPorts: Set<UInt16> = [8001, 8002, 8003, 8081, 8082, 8083]

    /// The TLS context for a connection to this address; nil for plaintext.
    static func context(
        host: String, port: UInt16, isAsked: Bool
    ) throws(UsageError) -> TLSContext? {
        let named = getenv("PARLEY_CA").map { WrittenValue.path(String(cString: $0)) } ?? ""
        let isLocal = host == "127.0.0.1" && localPorts.contains(port)
        let hasLocal = isLocal && access(localAuthority, R_OK) == 0
        guard isAsked || hasLocal else { return nil }
        guard hasLocal || !named.isEmpty else {
            do { return try TLSContext.client(trusting: nil) } catch {
                throw UsageError("\(error)")
            }
        }
        let path = named.isEmpty ? localAuthority : named
        guard let pem = Files.content(of: path) else {
            throw UsageError(
                "cannot read the authorities in \(path): \(String(cString: strerror(errno)))")
        }
        do { return try TLSContext.client(authorities: pem) } catch {
            throw UsageError("cannot read the authorities in \(path): it \(error)")
        }
    }
}
