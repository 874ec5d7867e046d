import Console
import Glibc
import LiveNet

/// A DNS name or an IP address, which is safe to put in a certificate and in settings.
struct HostName: Hashable {
    /// In lowercase, and without brackets.
    let text: String
    let isAddress: Bool

    init(_ input: String) throws(UsageError) {
        var text = input.lowercased()
        if text.hasPrefix("["), text.hasSuffix("]") { text = String(text.dropFirst().dropLast()) }
        if text.hasSuffix(".") { text.removeLast() }
        var address = in6_addr()
        self.text = text
        isAddress = [AF_INET, AF_INET6].contains { inet_pton($0, text, &address) == 1 }
        let labels = text.split(separator: ".", omittingEmptySubsequences: false)
        // A name that ends in a number is a mistyped address.
        let isName = labels.allSatisfy(Self.isLabel) && labels.last?.allSatisfy(\.isNumber) == false
        guard isAddress || isName, !["0.0.0.0", "::"].contains(text) else {
            throw UsageError(
                "'\(input)' is not a host: expected a DNS name or an IP address, without a user, scheme or port"
            )
        }
    }

    func endpoint(_ port: UInt16) -> Endpoint { Endpoint(host: text, port: port) }

    /// True if it resolves to an address of this machine.
    var isLocal: Bool {
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(text, nil, nil, &list) == 0, let list else { return false }
        defer { freeaddrinfo(list) }
        return sequence(first: list.pointee) { $0.ai_next?.pointee }.contains {
            let probe = socket($0.ai_family, Int32(SOCK_STREAM.rawValue), 0)
            defer { close(probe) }
            return bind(probe, $0.ai_addr, $0.ai_addrlen) == 0
        }
    }

    private static func isLabel(_ label: Substring) -> Bool {
        (1...63).contains(label.count) && label.first != "-"
            && label.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
    }
}
