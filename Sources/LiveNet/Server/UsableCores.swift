import CUV

/// The number of cores that the process may use, given its CPU affinity and cgroup quota.
func usableCores() -> Int {
    let quota = CPUQuota.cores { path in
        (try? readBytes(path)).map { String(decoding: $0, as: UTF8.self) }
    }
    return min(Int(uv_available_parallelism()), quota ?? .max)
}
