// Earlier names that programs may still use.

@available(*, deprecated, renamed: "ReceiveOptions")
public typealias QueueWish = ReceiveOptions

extension NewMessage {
    @available(*, deprecated, renamed: "deduplicationID")
    public var key: String {
        get { deduplicationID }
        set { deduplicationID = newValue }
    }

    @available(*, deprecated, renamed: "jobKey")
    public var name: String {
        get { jobKey }
        set { jobKey = newValue }
    }
}
