/// A stored property of this type keeps the shipped node from copying a large struct for each call.
///
/// To call a nonmutating member of a struct, Swift often copies the whole struct to the stack,
/// which is 6 KB for a `NodeCore`. But it cannot load an existential, so it passes a struct that
/// contains one by address. That also holds for any struct around it.
///
/// Only `scripts/profile.sh` turns this on. Elsewhere it would do harm: the simulator would copy a
/// whole node for each `node.pointee.field`, and a program whose struct holds a `Node` could no
/// longer compile `a?.b = c` if `c` is one of its constants. If the shipped build reports such an
/// "overlapping access", copy `c` to a local constant first.
package struct PassedByAddress: Equatable, Sendable {
    #if PASS_BY_ADDRESS
        /// Takes no space.
        private let existential: [0 of any Sendable] = []
    #endif

    package init() {}

    package static func == (a: Self, b: Self) -> Bool { true }
}
