// Earlier names that programs may still use.

extension MemberRow {
    /// The former name of `DesiredState`.
    @available(*, deprecated, renamed: "DesiredState")
    public typealias Wish = DesiredState

    @available(*, deprecated, renamed: "desiredState")
    public var wish: DesiredState { desiredState }
}
