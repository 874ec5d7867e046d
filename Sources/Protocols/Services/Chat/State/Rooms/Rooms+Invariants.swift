// What is true of the rooms between two entries. Only reads.

extension Rooms {
    package func checkInvariants(_ check: inout Invariants) {
        var hosted = 0
        var open = 0
        var listed = 0
        var sweeps = 0
        var deletions = 0
        var bytes = 0
        var sizes = BlockSizes()
        for (id, room) in table {
            sizes.replace(with: room.blockSizes)
            if room.host == nil {
                check("a room is found by its name", names[TextKey(room.name)] == id)
                check("a room is listed", positions.contains(room.position))
                check(
                    "exactly the public rooms are listed for everyone",
                    publicPositions.contains(room.position) != room.isPrivate)
                hosted += 1
                if !room.isPrivate { open += 1 }
            }
            for (user, _) in room.inboxUsers {
                check(
                    "a room is listed for its users or subscribers",
                    roomsByUser.contains(Pair(user, room.position)))
                listed += 1
            }
            check(
                "only listed users have a role", room.roles.allSatisfy { room.lists($0.key.text) })
            check(
                "an undecided deletion is tracked", deleting.contains(id) == (room.deletion != nil))
            check("message keys are swept", room.keys.count == 0 || room.sweepAt != nil)
            check("a sweep has a timer", keyExpiry.time(of: id) == room.sweepAt)
            checkMembers(of: room, &check)
            room.history.checkInvariants(&check)
            room.keys.checkInvariants(&check, lastSequence: room.history.lastSequence)
            if room.sweepAt != nil { sweeps += 1 }
            if room.deletion != nil { deletions += 1 }
            bytes += room.baseBytes + room.contentBytes
            for (user, _) in room.members { bytes += Room.bytes(ofMember: user) }
        }
        check(
            "a deleted room is in no index",
            names.count == hosted && positions.count == hosted && publicPositions.count == open
                && keyExpiry.count == sweeps && deleting.count == deletions)
        check(
            "only a pending sweep leaves former users in the index",
            roomsByUser.count == listed || !deletedLists.isEmpty)
        check(
            "restrictions are counted",
            restrictionCount == table.reduce(0) { $0 + $1.value.restrictions.count })
        check("the sizes of the blocks add up", sizes == blockSizes)
        var memberships = 0
        for (key, users) in usersByKey {
            check("a membership has a room and a user", table.contains(key.room) && !users.isEmpty)
            check("a room knows its connections", connections.contains(Pair(key.room, key.member)))
            memberships += users.count
            for user in users { bytes += Rooms.membershipBytes + user.text.utf8.count }
        }
        check("a connection that left is not indexed", connections.count == usersByKey.count)
        check("the sizes of the rooms add up", byteCount == bytes && membershipCount == memberships)
        checkUsers(&check, listed: listed)
        checkRestrictions(&check)
        checkActivity(&check)
    }

    private func checkActivity(_ check: inout Invariants) {
        check(
            "each room has a slot of its own", activity.isUsed(exactlyBy: positions.map(\.value)))
        for (_, room) in table {
            guard let slot = positions[room.position] else { continue }
            check(
                "inboxes know the time of a room's last message",
                activity[slot] == room.history.lastStamp)
            check(
                "all indexes have the same slot for a room",
                (room.isPrivate || publicPositions[room.position] == slot)
                    && room.inboxUsers.allSatisfy {
                        roomsByUser[Pair($0.key, room.position)] == slot
                    })
        }
    }

    private func checkRestrictions(_ check: inout Invariants) {
        var timers = 0
        var bytes = 0
        for (id, room) in table {
            let end = room.firstRestrictionEnd?.first
            check(
                "the first end of a restriction has a timer", restrictionExpiry.time(of: id) == end)
            if end != nil { timers += 1 }
            guard let records = room.restrictionRecords?.value else { continue }
            let ends = records.byUser.compactMap { user, own in own[0].end.map { Pair($0, user) } }
            check("the ends of restrictions are indexed", records.ends.map(\.key) == ends.sorted())
            for (user, own) in records.byUser {
                bytes += RestrictionRecords.byteCount(of: own, user)
                check(
                    "the strictest of a user's restrictions is in force",
                    RestrictionRecords.isValid(own) && room.restrictions[user] == own[0].restriction
                )
            }
        }
        check("the sizes of the restrictions' records add up", restrictionRecordBytes == bytes)
        check("a deleted room has no timer for restrictions", restrictionExpiry.count == timers)
    }

    /// `listed` is the number of users on the lists of existing rooms.
    private func checkUsers(_ check: inout Invariants, listed: Int) {
        var owners = OwnerTotals()
        for (_, room) in table {
            owners.add(1, to: room.owner)
            var bytes = 0
            for (user, _) in room.inboxUsers { bytes += Room.bytes(ofListed: user) }
            for (user, _) in room.readPositions { bytes += Room.bytes(ofReader: user) }
            for (user, _) in room.roles { bytes += Room.bytes(ofRestricted: user) }
            for (user, _) in room.restrictions { bytes += Room.bytes(ofRestricted: user) }
            for (user, records) in room.restrictionRecords?.value.byUser ?? .init() {
                bytes += RestrictionRecords.byteCount(of: records, user)
            }
            check("the sizes of a room's users add up", room.userBytes == bytes)
        }
        check("owners are charged for their rooms", countByOwner == owners)
        var unswept = 0
        for (room, users) in deletedLists {
            for (user, _) in users where roomsByUser.contains(Pair(user, room)) { unswept += 1 }
        }
        check(
            "the sweep reaches all former users in the index", roomsByUser.count == listed + unswept
        )
    }

    /// The room whose message keys are swept next, if that is due.
    package func dueKeySweep(at stamp: ClusterTime) -> (room: UniqueID, keys: Int)? {
        guard let (id, time) = keyExpiry.first, time <= stamp else { return nil }
        return (id, table.read(id) { $0.keys.count } ?? 0)
    }

    private func checkMembers(of room: Room, _ check: inout Invariants) {
        var counts = OrderedMap<TextKey, Int>()
        var indexed = 0
        for key in keys(in: room.id) {
            for user in usersByKey[key] ?? [] {
                check("a connected user is a member", room.members.contains(user))
                counts[user] = (counts[user] ?? 0) + 1
                check(
                    "a room knows each user's connections",
                    room.userConnections.contains(Pair(user, key.member)))
                indexed += 1
            }
        }
        for (user, restriction) in room.restrictions where restriction == .banned {
            check("a banned user is no member", !room.members.contains(user))
            check("a banned user is no subscriber", !room.inboxUsers.contains(user))
        }
        check("a user who left has no connections", room.userConnections.count == indexed)
        for (user, count) in room.members {
            check("a member's connections are counted", max(count, 0) == counts[user] ?? 0)
            check("only a mirror has members without a connection", count > 0 || room.host != nil)
        }
    }
}

extension History {
    fileprivate func checkInvariants(_ check: inout Invariants) {
        var next = firstSequence
        var bytes = 0
        var changeBytes = 0
        var sizes = blockSizes
        for block in blocks {
            sizes.replace(block.sizes)
            check("a history has no gaps", block.firstSequence == next && block.count > 0)
            next = block.endSequence
            bytes += block.byteCount
            changeBytes += block.changeBytes
            checkBlock(block, &check)
        }
        check("a history knows where its messages are", sizes == BlockSizes())
        check("a history ends with the newest message", next == lastSequence + 1)
        for (number, change) in changes.byNumber {
            check(
                "no change outlasts its message", number >= History.numberInEpoch(of: firstSequence)
            )
            check(
                "a change is found by its revision",
                change.revision <= revision && changes.byRevision[change.revision] == number)
            changeBytes -= change.byteCount
        }
        for item in revisions.items(after: 0) {
            let sequence = History.origin(of: lastSequence) + item.number
            check(
                "the index has only the latest revisions of kept messages",
                isEvicted(sequence) || self[sequence]?.revision == item.revision)
        }
        for number in deletions.pages.flatMap({ $0.numbers }) {
            let sequence = History.origin(of: lastSequence) + number
            check("badges omit only deleted messages", isEvicted(sequence) || isDeleted(sequence))
        }
        check("a message has one revision", changes.byRevision.count == changes.byNumber.count)
        check(
            "the sizes of a history add up",
            count == next &- firstSequence && byteCount == bytes && changeBytes == 0)
        revisions.checkInvariants(&check)
        deletions.checkInvariants(&check)
    }

    private func checkBlock(_ block: HistoryBlock, _ check: inout Invariants) {
        check(
            "a block counts the messages of its copy",
            (block.stored == nil) == (block.storedCount == 0) && block.storedCount <= block.count)
        check(
            "a copy is evicted whole",
            block.evictedCount == 0 || block.evictedCount == block.storedCount)
        let first = History.numberInEpoch(of: block.firstSequence)
        check(
            "a block is charged for the changes of its messages",
            block.changeBytes == changes.byteCount(of: first..<first + UInt64(block.count)))
    }
}
