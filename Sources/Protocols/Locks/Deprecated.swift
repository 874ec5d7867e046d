// Earlier names that programs may still use.

@available(*, deprecated, renamed: "AcquireOptions")
public typealias LockWish = AcquireOptions
