/// What a node holds when it judges a request.
package struct NodeLoad: Sendable {
    var stateBytes = 0
    var members = 1
    /// False while the log does not say whose data an entry adds.
    var knowsCallers = true
    var hasJobs = false
    /// The requests of all callers, and of this one.
    var all = CallerLoads.Load()
    var caller = CallerLoads.Load()
    /// The caller's room lists in progress.
    var callerLists = 0
}

/// What the tightest of the members' disks allows, in bytes.
struct DiskLimits: Equatable, Sendable {
    var state = Int.max
    /// The same including the `Headroom`, and the size of that.
    var stateForJobs = Int.max
    var headroom = 0
    /// For the images and the state's footprint together; nil if images are on other disks.
    var images: Int?
    /// For commands in flight.
    var log = Int.max
    /// For commands in flight that grow the state.
    var logForGrowth = Int.max
    /// What each caller may have in flight regardless; nil until the disk is measured.
    var allowance: Int?
    /// The members whose disks are not overrun could go on alone.
    var hasHealthyMajority = true
}
