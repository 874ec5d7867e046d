import Glibc
import ProgramKit
import Synchronization
import Testing

/// All tests that start real processes. A few run at a time, so each needs its own ports and files.
@Suite("live processes", DedicatedThreads())
enum Live {}

/// A wait that timed out, or a system call that failed.
struct LiveFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

/// A deadline on the monotonic clock.
struct Deadline: Sendable {
    private let end: UInt64

    init(seconds: Double) { end = Deadline.now + UInt64(seconds * 1e9) }

    static var now: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }

    var hasPassed: Bool { Deadline.now >= end }

    /// The remaining time, for `poll`.
    var milliseconds: Int32 {
        let now = Deadline.now
        return now >= end ? 0 : Int32(min((end - now) / 1_000_000 + 1, 1_000_000))
    }
}

/// Polls a condition until it holds; throws on timeout.
func eventually(
    _ what: @autoclosure () -> String, within seconds: Double = 30,
    _ condition: () throws -> Bool
) throws {
    let deadline = Deadline(seconds: seconds)
    // Most conditions send requests, so a long wait polls less often.
    var pauseMicroseconds: UInt32 = 10_000
    while !(try condition()) {
        guard !deadline.hasPassed else {
            throw LiveFailure("timed out after \(Int(seconds)) s: \(what())")
        }
        usleep(pauseMicroseconds)
        pauseMicroseconds = min(pauseMicroseconds + 1_000, 50_000)
    }
}

/// Loopback ports that no other test uses, in this process or in another.
///
/// A process reserves a block of 100 TCP ports by binding the block's first port for UDP, and hands
/// out each port once. `Tests/Integration/Python/support/ports.py` follows the same rule. The ports
/// are below the ephemeral range, so a port stays free while its node is down.
enum FreePorts {
    private static let blockSize: UInt16 = 100
    private static let unused = Mutex<Range<UInt16>>(0..<0)

    /// Consecutive ports.
    static func take(_ count: Int) -> [UInt16] {
        precondition(count <= blockSize)
        return unused.withLock { unused in
            while true {
                if unused.count < count { unused = reserveBlock() }
                let ports = unused.prefix(count)
                unused = unused.dropFirst(count)
                if ports.allSatisfy(isFree) { return Array(ports) }
            }
        }
    }

    /// The reservation lasts until the process exits.
    private static func reserveBlock() -> Range<UInt16> {
        let descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue) | O_CLOEXEC, 0)
        for first in stride(from: UInt16(10_000), to: 32_000, by: Int(blockSize)).shuffled() {
            let code = withLoopback(first) { bind(descriptor, $0, $1) }
            if code == 0 { return first..<first + blockSize }
        }
        preconditionFailure("all blocks of ports are reserved")
    }

    private static func isFree(_ port: UInt16) -> Bool {
        guard let descriptor = try? listen(on: port) else { return false }
        close(descriptor)
        return true
    }

    /// A listening socket on the port; the caller closes it.
    static func listen(on port: UInt16) throws -> Int32 {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | O_CLOEXEC, 0)
        guard descriptor >= 0 else { throw LiveFailure("no socket") }
        var yes: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, 4)
        let bound = withLoopback(port) { bind(descriptor, $0, $1) }
        guard bound == 0, Glibc.listen(descriptor, 16) == 0 else {
            close(descriptor)
            throw LiveFailure("port \(port) is in use")
        }
        return descriptor
    }
}

/// Calls `body` with the address 127.0.0.1 and a port.
func withLoopback(
    _ port: UInt16, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32
) -> Int32 {
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
    return withUnsafePointer(to: &address) {
        $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            body($0, socklen_t(MemoryLayout<sockaddr_in>.size))
        }
    }
}

let package = #filePath.split(separator: "/").dropLast(4).map { "/\($0)" }.joined()
/// The directory of the Python programs that talk to nodes, ending in a slash.
let peerPrograms = package + "/Tests/Integration/peers/"

/// The path of a program: in `PARLEY_BIN_DIR`, or beside the test bundle, where SwiftPM puts both.
func program(_ name: String) throws -> String {
    var path = [CChar](repeating: 0, count: 4096)
    let count = readlink("/proc/self/exe", &path, path.count - 1)
    var directory = String(
        decoding: path[..<max(0, count)].map { UInt8(bitPattern: $0) }, as: UTF8.self)
    directory = String(directory[..<(directory.lastIndex(of: "/") ?? directory.startIndex)])
    if let override = getenv("PARLEY_BIN_DIR") { directory = String(cString: override) }
    let file = directory + "/" + name
    guard access(file, X_OK) == 0 else {
        throw LiveFailure("\(file) is missing: build the package, or set PARLEY_BIN_DIR")
    }
    return file
}

/// The contents of a file; empty if it does not exist.
func contents(of path: String) -> [UInt8] {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return [] }
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 1 << 16)
    while true {
        let count = read(descriptor, &chunk, chunk.count)
        guard count > 0 else { return bytes }
        bytes += chunk[..<count]
    }
}

/// Writes bytes to a file at `offset`. Without an offset, replaces the contents.
func write(_ bytes: [UInt8], to path: String, at offset: Int? = nil) throws {
    let flags = O_WRONLY | O_CREAT | O_CLOEXEC | (offset == nil ? O_TRUNC : 0)
    let descriptor = open(path, flags, 0o640)
    guard descriptor >= 0 else { throw LiveFailure("\(path) cannot be written") }
    defer { close(descriptor) }
    guard pwrite(descriptor, bytes, bytes.count, off_t(offset ?? 0)) == bytes.count else {
        throw LiveFailure("\(path) cannot be written")
    }
}

/// The names in a directory that begin with `prefix`, sorted.
func names(in path: String, prefix: String) -> [String] {
    Files.names(in: path).filter { $0.hasPrefix(prefix) }
}
