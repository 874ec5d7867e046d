// Earlier names that programs may still use.

extension ClientRequest {
    @available(*, deprecated, renamed: "maxWait")
    public var patience: Interval { maxWait }

    @available(*, deprecated, renamed: "grantsResource")
    public var gives: Bool { grantsResource }
}
