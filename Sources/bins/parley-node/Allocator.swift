import Glibc

/// Makes glibc reuse the buffers of uploads and large requests.
///
/// By default it returns them to the system as soon as two are free, and the page faults for the
/// next ones take a fifth of an upload's CPU time. `HeapTrimmer` returns unused memory instead.
func configureAllocator() {
    // Swift's `Glibc` module does not declare `mallopt`, and other C libraries lack it.
    guard let symbol = dlsym(nil, "mallopt") else { return }
    let mallopt = unsafeBitCast(symbol, to: (@convention(c) (Int32, Int32) -> Int32).self)
    // M_TRIM_THRESHOLD and M_MMAP_THRESHOLD in <malloc.h>.
    _ = mallopt(-1, 16 << 20)
    _ = mallopt(-3, 4 << 20)
}
