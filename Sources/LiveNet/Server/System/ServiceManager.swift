import Glibc
import LiveLoop

/// Reports readiness, status, watchdog pings and shutdown to systemd or another supervisor, using
/// the protocol of sd_notify(3).
final class ServiceManager {
    private let socket: Int32
    private var address = sockaddr_un()
    private let length: socklen_t
    private let timer: Timer

    /// Reports that the node has started; nil if no supervisor has set NOTIFY_SOCKET.
    init?(loop: Loop, status: @escaping () -> String) {
        guard var path = getenv("NOTIFY_SOCKET").map({ Array(String(cString: $0).utf8) }),
            let first = path.first, path.count < MemoryLayout.size(ofValue: address.sun_path)
        else { return nil }
        // An abstract socket's name starts with a NUL byte, which an environment variable cannot
        // contain.
        if first == UInt8(ascii: "@") { path[0] = 0 }
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path) }
        length = socklen_t(MemoryLayout<sa_family_t>.size + path.count)
        socket = Glibc.socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue) | O_CLOEXEC | O_NONBLOCK, 0)
        timer = Timer(loop: loop)
        notify("READY=1\nSTATUS=\(status())")
        // Report twice as often as the supervisor requires.
        let watchdogTimeout = getenv("WATCHDOG_USEC").flatMap { Int64(String(cString: $0)) }
        let interval = watchdogTimeout.map { max(1, $0 / 2_000) } ?? 5_000
        timer.start(milliseconds: interval, repeating: interval) { [unowned self] in
            notify("WATCHDOG=1\nSTATUS=\(status())")
        }
    }

    /// Sends a notification. It is lost if the supervisor is not listening.
    func notify(_ text: String) {
        let text = Array(text.utf8)
        withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                _ = sendto(socket, text, text.count, Int32(MSG_NOSIGNAL), $0, length)
            }
        }
    }

    func stop() {
        timer.close()
        close(socket)
    }
}
