/// The sequential behavior of one kind of object.
protocol HistoryModel: Hashable {
    /// An object that has never been used.
    init()

    /// The state after a call, whatever it was before; nil if the call does not determine it.
    init?(after request: HistoryCall.Request)

    mutating func apply(_ request: HistoryCall.Request) -> HistoryCall.Response
}

/// A cached value. The cluster chooses its versions, which must grow.
struct SequentialValue: HistoryModel {
    private var value: Int?
    /// Nil until a client has seen it, because an increment does not return it.
    private var version: Int?
    private var highestVersion = 0

    init() {}

    init?(after request: HistoryCall.Request) {
        guard case .ok(let result) = request.observed else { return nil }
        value = request.value ?? result.value
        see(result.version)
    }

    mutating func apply(_ request: HistoryCall.Request) -> HistoryCall.Response {
        let current: Int? = value == nil ? 0 : version
        if request.ifVersion != nil, request.ifVersion != current { return .refused }
        switch request.action {
        case .get:
            see(request.result.version)
            return .ok(.init(value: value, version: version))
        case .set:
            write(request.value)
            see(request.result.version)
            return .ok(.init(version: version))
        case .delete:
            write(nil)
            return .ok(.init())
        case .increment:
            write((value ?? 0) + 1)
            return .ok(.init(value: value))
        case .acquire, .commit, .release: preconditionFailure("not a call on a value")
        }
    }

    private mutating func write(_ new: Int?) {
        value = new
        version = nil
    }

    private mutating func see(_ seen: Int?) {
        guard value != nil, version == nil, let seen, seen > highestVersion else { return }
        version = seen
        highestVersion = seen
    }
}

/// A register. Its version counts its writes, so a write that is applied twice always shows.
struct SequentialRegister: HistoryModel {
    private var value: Int?
    private var version = 0

    init() {}

    init?(after request: HistoryCall.Request) {
        guard case .ok(let result) = request.observed else { return nil }
        value = request.value ?? result.value
        version = result.version ?? 0
    }

    mutating func apply(_ request: HistoryCall.Request) -> HistoryCall.Response {
        guard request.action == .set else {
            return .ok(.init(value: value, version: value == nil ? nil : version))
        }
        guard request.ifVersion ?? version == version else { return .refused }
        value = request.value
        version += 1
        return .ok(.init(version: version))
    }
}

/// An exclusive lock whose lease does not expire. The cluster chooses its fences, which must grow.
struct SequentialLock: HistoryModel {
    private var isHeld = false
    /// That of the latest holder.
    private var fence = 0

    init() {}

    init?(after request: HistoryCall.Request) {
        guard case .ok(let result) = request.observed else { return nil }
        isHeld = request.action != .release
        fence = request.fence ?? result.fence ?? 0
    }

    mutating func apply(_ request: HistoryCall.Request) -> HistoryCall.Response {
        guard request.action == .acquire else {
            guard isHeld, request.fence == fence else { return .refused }
            isHeld = request.action != .release
            return .ok(.init())
        }
        guard !isHeld else { return .refused }
        isHeld = true
        fence = max(fence + 1, request.result.fence ?? 0)
        return .ok(.init(fence: fence))
    }
}
