import Glibc
import ProgramKit

/// The memory usage of a process and of the kernel, in bytes, read from `/proc`.
struct ProcessMemory {
    /// The heap and the stacks. Unlike PSS, it does not change when another process of the same
    /// program starts or ends.
    var anonymous = 0
    /// RSS.
    var resident = 0
    /// The kernel's slab memory for all processes, which includes sockets, files and epoll entries.
    var slab = 0
    /// The buffers of all TCP sockets on the host.
    var tcpBuffers = 0
    /// The number of open file descriptors.
    var descriptors = 0

    /// Returns nil if the process does not exist or access to it is denied.
    init?(of process: Int) {
        let rollup = Self.fields(of: "/proc/\(process)/smaps_rollup")
        guard let anonymous = rollup["Anonymous"], let resident = rollup["Rss"],
            let slab = Self.fields(of: "/proc/meminfo")["Slab"]
        else { return nil }
        self.anonymous = anonymous << 10
        self.resident = resident << 10
        self.slab = slab << 10
        tcpBuffers = Self.tcpPages() * Int(getpagesize())
        descriptors = Files.names(in: "/proc/\(process)/fd").count
    }

    /// Parses lines of the form `Name:  123 kB`.
    private static func fields(of path: String) -> [String: Int] {
        var fields: [String: Int] = [:]
        for words in lines(of: path) where words.count >= 2 && words[0].hasSuffix(":") {
            fields[String(words[0].dropLast())] = Int(words[1])
        }
        return fields
    }

    /// The number after `mem` in the line `TCP: inuse 5 ... mem 3`.
    private static func tcpPages() -> Int {
        let words = lines(of: "/proc/net/sockstat").first { $0.first == "TCP:" } ?? []
        return words.drop { $0 != "mem" }.dropFirst().first.flatMap { Int($0) } ?? 0
    }

    /// The lines of a file, each split at spaces.
    private static func lines(of path: String) -> [[Substring]] {
        String(decoding: Files.contents(of: path) ?? [], as: UTF8.self)
            .split(separator: "\n").map { $0.split(separator: " ") }
    }
}
