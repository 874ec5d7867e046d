import CUV
import Glibc

/// Converts, formats and resolves socket addresses.
enum SocketAddress {
    /// Formats the address that `fill` writes as `host:port`; `nil` if `fill` fails.
    static func text(
        _ fill: (UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<Int32>) -> Int32
    ) -> String? {
        guard let storage = read(fill) else { return nil }
        return Endpoint(host: text(storage), port: port(storage)).description
    }

    static func read(
        _ fill: (UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<Int32>) -> Int32
    ) -> sockaddr_storage? {
        var storage = sockaddr_storage()
        var length = Int32(MemoryLayout<sockaddr_storage>.size)
        let status = withUnsafeMutablePointer(to: &storage) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { fill($0, &length) }
        }
        return status == 0 ? storage : nil
    }

    static func port(_ storage: sockaddr_storage) -> UInt16 {
        withUnsafePointer(to: storage) { pointer in
            // The port is at the same offset in IPv4 and IPv6 addresses.
            pointer.withMemoryRebound(to: sockaddr_in.self, capacity: 1) {
                UInt16(bigEndian: $0.pointee.sin_port)
            }
        }
    }

    /// The IP address without its port.
    static func text(_ storage: sockaddr_storage) -> String {
        with(storage) { address in
            withUnsafeTemporaryAllocation(of: CChar.self, capacity: 64) { name in
                uv_ip_name(address, name.baseAddress!, 64) == 0
                    ? String(cString: name.baseAddress!) : "?"
            }
        }
    }

    /// Passes an address to `body` as the pointer that libuv takes.
    static func with<Result>(
        _ storage: sockaddr_storage, _ body: (UnsafePointer<sockaddr>) -> Result
    ) -> Result {
        withUnsafePointer(to: storage) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1, body)
        }
    }

    /// Parses a numeric IPv4 or IPv6 address; `nil` for any other string. With port 0 the system
    /// chooses a free port.
    static func numeric(_ text: String, port: UInt16 = 0) -> sockaddr_storage? {
        var storage = sockaddr_storage()
        let isNumeric = withUnsafeMutablePointer(to: &storage) { storage in
            storage.withMemoryRebound(to: sockaddr_in.self, capacity: 1) {
                uv_ip4_addr(text, Int32(port), $0) == 0
            }
                || storage.withMemoryRebound(to: sockaddr_in6.self, capacity: 1) {
                    uv_ip6_addr(text, Int32(port), $0) == 0
                }
        }
        return isNumeric ? storage : nil
    }

    /// Resolves a host name or a numeric address. Returns the addresses in the resolver's order; if
    /// there are none, `code` is the libuv error. Blocks, so call it only at startup.
    static func resolve(
        _ host: String, port: UInt16, loop: Loop
    ) -> (code: Int32, [sockaddr_storage]) {
        var request = uv_getaddrinfo_t()
        var hints = Self.hints
        let status = uv_getaddrinfo(loop.raw, &request, nil, host, String(port), &hints)
        guard status == 0 else { return (status, []) }
        defer { uv_freeaddrinfo(request.addrinfo) }
        return (UV_EAI_NONAME.rawValue, list(request.addrinfo))
    }

    /// The resolver's hints: addresses of any family, for TCP.
    static var hints: addrinfo {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        hints.ai_flags = AI_NUMERICSERV
        return hints
    }

    /// Copies the addresses from the resolver's linked list.
    static func list(_ first: UnsafeMutablePointer<addrinfo>?) -> [sockaddr_storage] {
        var addresses: [sockaddr_storage] = []
        var next = first
        while let info = next {
            next = info.pointee.ai_next
            guard let address = info.pointee.ai_addr else { continue }
            var storage = sockaddr_storage()
            let length = min(Int(info.pointee.ai_addrlen), MemoryLayout<sockaddr_storage>.size)
            memcpy(&storage, address, length)
            addresses.append(storage)
        }
        return addresses
    }
}
