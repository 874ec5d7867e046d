/// What a node holds when it judges a request.
package struct NodeLoad: Sendable {
    var stateBytes = 0
    var evictableBytes = 0
    var members = 1
    var hasJobs = false
    /// The requests of all callers, and of this one.
    var all = CallerLoads.Load()
    var caller = CallerLoads.Load()
    /// The caller's room lists in progress.
    var callerLists = 0
}
