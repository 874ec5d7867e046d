import CUV

/// The number of cores that the process may use, given its CPU affinity and cgroup quota.
func usableCores() -> Int {
    let quota = CPUQuota.cores(read: ControlGroups.readFile)
    return min(Int(uv_available_parallelism()), quota ?? .max)
}
