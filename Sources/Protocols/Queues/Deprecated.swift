// Earlier names that programs may still use.

@available(*, deprecated, renamed: "ReceiveOptions")
public typealias QueueWish = ReceiveOptions
