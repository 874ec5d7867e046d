/// A stored property of this type keeps Swift from copying a large struct for each call.
///
/// The compiler treats most structs as values that fit into registers. To call a nonmutating
/// member of a large one, it first copies the whole struct to the stack, which is 6 KB for a
/// `NodeCore`. But it cannot load an existential, so it passes a struct that contains one by
/// address. That also holds for any struct around it.
///
/// Use it in the long-lived parts of a machine. It does not suit values that are often returned or
/// wrapped in an optional, because the optimizer removes fewer of those copies.
package struct PassedByAddress: Equatable, Sendable {
    #if os(Linux) && compiler(>=6.3)
        /// Takes no space.
        private let existential: [0 of any Sendable] = []
    #else
        private let existential: (any Sendable)? = nil
    #endif

    package init() {}

    package static func == (a: Self, b: Self) -> Bool { true }
}
