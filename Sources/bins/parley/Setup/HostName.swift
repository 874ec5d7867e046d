import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit

/// A DNS name or an IP address, which is safe to put in a certificate and in settings.
struct HostName: Hashable {
    /// In lowercase, and without brackets. An address has its shortest form.
    let text: String
    let isAddress: Bool

    init(_ input: String) throws(UsageError) {
        var text = input.lowercased()
        if text.hasPrefix("["), text.hasSuffix("]") { text = String(text.dropFirst().dropLast()) }
        if text.hasSuffix(".") { text.removeLast() }
        var address = in6_addr()
        if inet_pton(AF_INET6, text, &address) == 1 {
            var shortest = [CChar](repeating: 0, count: 64)
            inet_ntop(AF_INET6, &address, &shortest, 64)
            text = String(nulTerminated: shortest)
            if text.contains(".") { text.trimPrefix("::ffff:") }
        }
        self.text = text
        isAddress = [AF_INET, AF_INET6].contains { inet_pton($0, text, &address) == 1 }
        let labels = text.split(separator: ".", omittingEmptySubsequences: false)
        // A name that ends in a number is a mistyped address, and resolvers read 0xa000001 as one.
        var legacy = in_addr()
        let isName =
            labels.allSatisfy(Self.isLabel) && labels.last?.allSatisfy(\.isNumber) == false
            && inet_aton(text, &legacy) == 0
        guard isAddress || isName, !["0.0.0.0", "::"].contains(text) else {
            throw UsageError(
                "'\(input)' is not a host: expected a DNS name or an IP address, without a user, scheme or port"
            )
        }
    }

    func endpoint(_ port: UInt16) -> Endpoint { Endpoint(host: text, port: port) }

    var isLoopback: Bool { endpoint(0).isLoopback || text.hasSuffix(".localhost") }

    /// False for multicast and broadcast, and for an IPv6 address that would need an interface.
    var isRoutable: Bool {
        guard isAddress else { return true }
        let first = text.prefix { $0 != "." && $0 != ":" }
        guard text.contains(":") else {
            return !(224...239).contains(Int(first) ?? 0) && text != "255.255.255.255"
        }
        let group = Int(first, radix: 16) ?? 0
        return !(0xFE80...0xFEBF).contains(group) && group < 0xFF00
    }

    /// True if it resolves to an address of this machine.
    var isLocal: Bool { endpoint(0).hasAddress { bind($0, $1.ai_addr, $1.ai_addrlen) == 0 } }

    private static func isLabel(_ label: Substring) -> Bool {
        (1...63).contains(label.count) && label.first != "-"
            && label.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
    }
}

extension Endpoint {
    /// True if it resolves to an address that passes the test, which gets a new socket for it.
    func hasAddress(where test: (_ socket: Int32, addrinfo) -> Bool) -> Bool {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, "\(port)", &hints, &list) == 0, let list else { return false }
        defer { freeaddrinfo(list) }
        return sequence(first: list.pointee) { $0.ai_next?.pointee }.contains {
            let probe = socket($0.ai_family, $0.ai_socktype, 0)
            defer { close(probe) }
            return probe >= 0 && test(probe, $0)
        }
    }
}

extension HostName {
    /// The name of this machine.
    static var local: String {
        var name = [CChar](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        let bytes = name.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
        return String(decoding: bytes, as: UTF8.self)
    }
}
