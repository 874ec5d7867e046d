// Earlier names that programs may still use.

@available(*, deprecated, renamed: "UploadLease")
public typealias ImageTurn = UploadLease

extension ImageView {
    @available(*, deprecated, renamed: "isComplete")
    public var isWhole: Bool { isComplete }
}
