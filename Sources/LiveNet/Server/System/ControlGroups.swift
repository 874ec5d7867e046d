/// Finds the control groups that limit this process (cgroups(7)).
///
/// A container's limit is set on the root of its mount. systemd's `CPUQuota=` and `MemoryMax=` are
/// set on the unit's group or on a slice above it. So every group from the process's own up to the
/// root counts, in both cgroup v1 and v2.
enum ControlGroups {
    /// The directory of each group that may have this controller. `read` returns the content of a
    /// file.
    static func directories(
        of controller: Substring, read: (String) -> String?
    ) -> [(path: String, isVersion2: Bool)] {
        func hasController(_ list: Substring) -> Bool {
            list.split(separator: ",").contains(controller)
        }
        // Each line is `hierarchy:controllers:path`. Version 2 lists no controllers.
        let groups = (read("/proc/self/cgroup") ?? "").split(separator: "\n").map {
            $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        }.filter { $0.count == 3 }
        var directories: [(path: String, isVersion2: Bool)] = []
        for line in (read("/proc/self/mountinfo") ?? "").split(separator: "\n") {
            // `id parent device root mount-point options ... - type source controllers` (proc_pid_mountinfo(5))
            let fields = line.split(separator: " ")
            guard fields.count >= 10 else { continue }
            let type = fields[fields.count - 3]
            let isVersion2 = type == "cgroup2"
            guard isVersion2 || type == "cgroup" && hasController(fields[fields.count - 1]),
                let group = groups.first(where: {
                    isVersion2 ? $0[1].isEmpty : hasController($0[1])
                })
            else { continue }
            let root = fields[3].split(separator: "/")
            let path = group[2].split(separator: "/")
            let below = path.starts(with: root) ? path.dropFirst(root.count) : []
            for depth in 0...below.count {
                let directory = ([fields[4]] + below.prefix(depth)).joined(separator: "/")
                directories.append((directory, isVersion2))
            }
        }
        return directories
    }

    /// The memory limit in bytes; nil if there is none. Above `memory.high`, the kernel throttles
    /// the process so much that it counts as a limit too.
    static func memoryLimit(read: (String) -> String?) -> Int? {
        directories(of: "memory", read: read).flatMap { path, isVersion2 in
            (isVersion2 ? ["max", "high"] : ["limit_in_bytes"]).map { "\(path)/memory.\($0)" }
        }.compactMap { file in
            let text = read(file) ?? ""
            // Without a limit, version 2 says `max`, and version 1 has a number close to 2^63.
            return Int(text.filter { !$0.isWhitespace }).flatMap { $0 < 1 << 60 ? $0 : nil }
        }.min()
    }

    static func readFile(_ path: String) -> String? {
        (try? readBytes(path)).map { String(decoding: $0, as: UTF8.self) }
    }
}
