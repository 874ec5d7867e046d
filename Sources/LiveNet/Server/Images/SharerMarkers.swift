import LiveCore
import Protocols
import Glibc

/// Tells which other nodes really use the same image directory, and not a copy of it.
///
/// ```
/// .members/node2_7     node2, in its seventh boot
/// ```
///
/// A node that starts deletes all markers, and each running node restores its own. So another node's
/// marker was written while both were using the directory. Errors are ignored, since a node without a
/// marker only counts as having a copy of its own.
struct SharerMarkers {
    private let path: String
    private let own: DirectorySharer

    init(in directory: String, own: DirectorySharer) {
        path = directory + "/.members"
        self.own = own
        for sharer in read() { unlink(file(of: sharer)) }
        _ = others()
    }

    /// Also restores this node's marker.
    func others() -> [DirectorySharer] {
        let sharers = read()
        if !sharers.contains(own) {
            mkdir(path, 0o770)
            let marker = open(file(of: own), O_WRONLY | O_CREAT | O_CLOEXEC, 0o640)
            if marker >= 0 { close(marker) }
        }
        return sharers.filter { $0.node != own.node }
    }

    private func file(of sharer: DirectorySharer) -> String {
        "\(path)/\(sharer.node)_\(sharer.boot.rawValue)"
    }

    private func read() -> [DirectorySharer] {
        (listDirectory(path) ?? []).compactMap { entry in
            let parts = entry.name.split(separator: "_").map(String.init)
            guard parts.count == 2, let node = NodeID(name: parts[0]), let boot = UInt64(parts[1])
            else { return nil }
            return DirectorySharer(node: node, boot: Boot(boot))
        }
    }
}
