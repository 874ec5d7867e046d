/// The time of the last message in each hosted room, which orders the inboxes.
///
/// It is derived from the histories. The indexes of `Rooms` store each room's slot, so an inbox gets
/// the times of thousands of rooms without searching for them, and a message changes one time however
/// many users the room has. Nodes may give the same room different slots.
package struct RoomActivity: Sendable {
    package struct Slot: Equatable, Sendable {
        fileprivate let page: UInt32
        fileprivate let offset: UInt32
    }

    /// The first write after a copy of the state duplicates only one page and the list of pages.
    private var pages: [[ClusterTime?]] = []
    private var freeSlots: [Slot] = []

    private static let pageLength = 256

    /// Nil if the room has no messages. A free slot has an arbitrary time.
    subscript(slot: Slot) -> ClusterTime? {
        @inline(__always) get { pages[Int(slot.page)][Int(slot.offset)] }
        set { pages[Int(slot.page)][Int(slot.offset)] = newValue }
    }

    mutating func add(_ time: ClusterTime?) -> Slot {
        if let slot = freeSlots.popLast() {
            self[slot] = time
            return slot
        }
        if pages.isEmpty || pages[pages.count - 1].count == Self.pageLength { pages.append([]) }
        let page = pages.count - 1
        pages[page].append(time)
        return Slot(page: UInt32(page), offset: UInt32(pages[page].count - 1))
    }

    mutating func remove(_ slot: Slot) { freeSlots.append(slot) }

    /// True if each slot is either free or in `used`, and only once.
    func isUsed(exactlyBy used: [Slot]) -> Bool {
        let numbers = (used + freeSlots).map { Int($0.page) * Self.pageLength + Int($0.offset) }
        return numbers.sorted().elementsEqual(0..<pages.reduce(0) { $0 + $1.count })
    }
}
