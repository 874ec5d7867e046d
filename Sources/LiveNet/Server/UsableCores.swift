import CUV

/// How many cores the process may use: those that it may run on, unless a control group allows fewer.
func usableCores() -> Int {
    let quota = CPUQuota.cores { path in
        (try? readBytes(path)).map { String(decoding: $0, as: UTF8.self) }
    }
    return min(Int(uv_available_parallelism()), quota ?? .max)
}
