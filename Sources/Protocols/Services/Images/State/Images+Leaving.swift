// What a member must hand over before it leaves.
extension Images {
    /// The images that the other members must fetch before `member` may leave: it has all their
    /// safe bytes, but a majority of the others does not.
    package func needed(from member: NodeID, by others: [NodeID]) -> [String] {
        table.values.filter { _, image in
            image.holders[member] ?? 0 >= image.offset && !image.isHeld(by: others)
        }.map(\.key.text)
    }

    /// A member cannot leave while the others still need its images. Counting those is slow and is
    /// left to the node.
    public func obstacle(toLeaving member: NodeID, others: [NodeID]) -> MemberObstacle? {
        let areComplete = others.allSatisfy { missingCount(at: $0) == 0 }
        let isNeeded = holdsAny(member, uploadsOnly: areComplete) { !$0.isHeld(by: others) }
        return isNeeded ? .images(leaver: member, count: 0) : nil
    }

    /// True if the member has safe bytes that none of the others has.
    package func hasLastCopy(_ member: NodeID, others: [NodeID]) -> Bool {
        holdsAny(member, uploadsOnly: others.contains { missingCount(at: $0) == 0 }) { image in
            others.allSatisfy { image.holders[$0] ?? 0 < image.offset }
        }
    }

    /// The images of which the member has safe bytes that none of the others has.
    package func lastCopies(at member: NodeID, others: [NodeID]) -> [String] {
        guard hasLastCopy(member, others: others) else { return [] }
        return table.values.filter { key, image in
            image.holders[member] ?? 0 >= image.offset && self[key.text] != nil
                && others.allSatisfy { image.holders[$0] ?? 0 < image.offset }
        }.map(\.key.text)
    }

    /// Usually the others have every complete image, so only unfinished uploads need to be searched.
    private func holdsAny(_ member: NodeID, uploadsOnly: Bool, where matches: (Image) -> Bool)
        -> Bool
    {
        func isMatch(_ image: Image) -> Bool {
            image.holders[member] ?? 0 >= image.offset && matches(image)
        }
        return uploadsOnly
            ? unfinished.contains { table[$0.key].map(isMatch) ?? false }
            : table.values.contains { isMatch($0.value) }
    }
}
