/// The keys that `BatchWorkload` changes. The checkers of single services leave them out.
package enum BatchKeys {
    /// Two cache keys that are always written together.
    package static let pair = ["left half", "right half"]
    /// Names of locks, queues and registers that some batches also change.
    package static let shared = ["left lot", "right lot"]
}
