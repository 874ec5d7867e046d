// Earlier names that programs may still use.

/// The former name of `ExpiringValue`.
@available(*, deprecated, renamed: "ExpiringValue")
public typealias EndingValue = ExpiringValue

/// The former name of `Permission`.
@available(*, deprecated, renamed: "Permission")
public typealias Need = Permission
