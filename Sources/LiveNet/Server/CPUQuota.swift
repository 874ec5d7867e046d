/// Finds the CPU limit that control groups put on this process (cgroups(7)).
///
/// A container's limit is set on the root of its mount. systemd's `CPUQuota=` is set on the unit's
/// group or on a slice above it. So every group from the process's own up to the root is checked,
/// in both cgroup v1 and v2.
enum CPUQuota {
    /// The limit in cores, rounded up; nil if there is none. `read` returns the content of a file.
    static func cores(read: (String) -> String?) -> Int? {
        // Each line is `hierarchy:controllers:path`. Version 2 lists no controllers.
        let groups = (read("/proc/self/cgroup") ?? "").split(separator: "\n").map {
            $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        }.filter { $0.count == 3 }
        var limits: [Int] = []
        for line in (read("/proc/self/mountinfo") ?? "").split(separator: "\n") {
            // `id parent device root mount-point options ... - type source controllers` (proc_pid_mountinfo(5))
            let fields = line.split(separator: " ")
            guard fields.count >= 10 else { continue }
            let type = fields[fields.count - 3]
            let isVersion2 = type == "cgroup2"
            guard isVersion2 || type == "cgroup" && hasCPU(fields[fields.count - 1]),
                let group = groups.first(where: { isVersion2 ? $0[1].isEmpty : hasCPU($0[1]) })
            else { continue }
            let (root, path) = (fields[3].split(separator: "/"), group[2].split(separator: "/"))
            let below = path.starts(with: root) ? path.dropFirst(root.count) : []
            for depth in 0...below.count {
                let directory = ([fields[4]] + below.prefix(depth)).joined(separator: "/")
                let files = isVersion2 ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
                // The quota and its period, in microseconds. A quota of `max` or -1 means no limit.
                let numbers = files.flatMap {
                    (read("\(directory)/\($0)") ?? "").split(whereSeparator: \.isWhitespace)
                }.compactMap { Int($0) }
                guard numbers.count == 2, numbers[0] > 0, numbers[1] > 0 else { continue }
                limits.append((numbers[0] - 1) / numbers[1] + 1)
            }
        }
        return limits.min()
    }

    private static func hasCPU(_ controllers: Substring) -> Bool {
        controllers.split(separator: ",").contains("cpu")
    }
}
