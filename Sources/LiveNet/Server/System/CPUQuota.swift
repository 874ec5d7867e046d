/// Finds the CPU limit that control groups put on this process.
enum CPUQuota {
    /// The limit in cores, rounded up; nil if there is none. `read` returns the content of a file.
    static func cores(read: (String) -> String?) -> Int? {
        ControlGroups.directories(of: "cpu", read: read).compactMap { path, isVersion2 -> Int? in
            let files = isVersion2 ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
            // The quota and its period, in microseconds. A quota of `max` or -1 means no limit.
            let numbers = files.flatMap {
                (read("\(path)/\($0)") ?? "").split(whereSeparator: \.isWhitespace)
            }.compactMap { Int($0) }
            guard numbers.count == 2, numbers[0] > 0, numbers[1] > 0 else { return nil }
            return (numbers[0] - 1) / numbers[1] + 1
        }.min()
    }
}
