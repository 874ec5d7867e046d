/// The part of a `Service` that keeps payloads in packs. By default, it has none.
public protocol PayloadOwner {
    /// The data that a node may move to packs. Only one service can have any.
    var payloads: PayloadStore { get set }
    /// Reads the sizes of `payloads` without copying it.
    var payloadSizes: BlockSizes { get }
    /// The blocks of `payloads` that must be in memory for `answer`.
    func payloadBlocks(readByQuery query: ServiceMessage) -> [UInt64]
    /// The blocks of `payloads` that must be in memory for `finalize`.
    func payloadBlocks(readByAnswer answer: ServiceMessage) -> [UInt64]
    /// True if the answer is still correct when `finalize` omits the payloads of a damaged block.
    static func mayOmitPayloads(from answer: ServiceMessage) -> Bool
    /// Nil if no item has a payload in the block.
    func users(ofPayloadBlock block: UInt64) -> PayloadUsers?
    /// Removes a block of `payloads` without reading it, and ends the items that need it.
    mutating func giveUp(payloadBlock block: UInt64, _ entry: inout AppliedEntry)
}

extension PayloadOwner {
    public var payloads: PayloadStore {
        get { PayloadStore() }
        set {}
    }
    public var payloadSizes: BlockSizes { BlockSizes() }
    public func payloadBlocks(readByQuery query: ServiceMessage) -> [UInt64] { [] }
    public func payloadBlocks(readByAnswer answer: ServiceMessage) -> [UInt64] { [] }
    public static func mayOmitPayloads(from answer: ServiceMessage) -> Bool { false }
    public func users(ofPayloadBlock block: UInt64) -> PayloadUsers? { nil }
    public mutating func giveUp(payloadBlock block: UInt64, _ entry: inout AppliedEntry) {}
}
