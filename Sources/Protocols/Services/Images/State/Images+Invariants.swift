// What is true of the images between two entries.

extension Images {
    package func checkInvariants(_ check: inout Invariants) {
        table.checkInvariants(&check)
        var stored = 0
        var owned = 0
        var attached = 0
        var files = 0
        var charged = ImageSpace()
        var held = SortedMap<NodeID, Int>()
        for (id, image) in table.values {
            check("no piece lies beyond the reserved bytes", image.offset <= image.reserved)
            check("exactly the uploads expire", (image.expiresAt == nil) == image.isComplete)
            check("an image is listed", (image.isComplete ? complete : unfinished).contains(id))
            stored += Int(image.offset)
            charged.charge(image)
            if let owner = image.owner {
                check("an image is found by its owner", byOwner.contains(Pair(TextKey(owner), id)))
                owned += 1
            }
            if let room = image.room {
                check("an image is found by its room", byRoom.contains(Pair(room, id)))
                attached += 1
            }
            guard image.isComplete, image.length > 0 else { continue }
            files += 1
            for node in image.holders(of: image.length) { held[node] = (held[node] ?? 0) + 1 }
        }
        check(
            "a removed image is in no index",
            complete.count + unfinished.count == count && byOwner.count == owned
                && byRoom.count == attached)
        // Otherwise `expire` would be due forever, and remove nothing.
        check(
            "a deleted room is forgotten with its last image",
            deletedRooms.allSatisfy { firstImage(of: $0.key) != nil })
        check("the safe bytes add up", storedLength == stored)
        check("owners are charged for their images", space == charged)
        check("each member's files are counted", completeCount == files && heldCounts == held)
    }
}
