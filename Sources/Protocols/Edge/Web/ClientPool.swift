/// A resource that all connections share, such as memory or file descriptors. Decides which
/// connection to close when it runs out.
///
/// ## Overview
/// Each connection is charged an amount, and belongs to a caller or is anonymous. Connections are
/// evicted in this order:
///
/// 1. Anonymous ones. Every client is anonymous until its token has arrived, so they keep a
///    sixteenth of the pool as long as a caller holds more than that. Otherwise one caller who
///    keeps the pool full would lock out all new connections.
/// 2. Those of the caller who holds the most, the largest first.
///
/// If clients need tokens, the oldest anonymous connection goes first, because a legitimate client
/// authenticates at once. Otherwise the largest goes first.
///
/// ## Function
/// Every operation takes logarithmic time. An evicted connection is removed from the pool
/// immediately; the driver must close it.
///
/// Refusing whichever client asks next would be simpler, but would let one caller lock out all
/// others.
public struct ClientPool: Equatable, Sendable {
    /// A connection that must be closed.
    public struct Eviction: Equatable, Sendable {
        public let connection: ConnectionID
        /// Its caller; nil if it is anonymous.
        public let caller: String?
    }

    private struct Charge: Equatable, Sendable {
        var caller: String?
        var amount: Int
        /// Increases in the order in which connections were opened.
        let sequence: UInt64

        var account: TextKey { TextKey(caller ?? "") }
    }

    /// The account, the negated amount and the sequence. An account's first key is evicted first.
    private typealias Rank = Pair<TextKey, Pair<Int, UInt64>>

    /// The maximum total for all connections.
    public let limit: Int
    /// The current total for all connections.
    public private(set) var used = 0
    private var requiresTokens: Bool
    private var anonymousTotal = 0
    private var lastSequence: UInt64 = 0
    private var charges = OrderedMap<ConnectionID, Charge>()
    private var ranks = OrderedMap<Rank, ConnectionID>()
    private var totals = OrderedMap<TextKey, Int>()
    /// The callers by their negated totals.
    private var callers = OrderedMap<Pair<Int, TextKey>, String>()

    public init(limit: Int, requiresTokens: Bool) {
        self.limit = limit
        self.requiresTokens = requiresTokens
    }

    /// Ranks all connections again, because those without a token now count differently.
    package mutating func setRequiresTokens(_ requiresTokens: Bool) {
        let all = charges
        for (connection, _) in all { close(connection) }
        self.requiresTokens = requiresTokens
        for (connection, charge) in all { insert(charge, connection) }
    }

    /// The pool's usage, for logs and metrics. Anonymous clients are reported as the caller `no
    /// token`.
    public func usage(_ name: String) -> PoolUsage {
        let caller = largestCaller.flatMap { $0.total > anonymousTotal ? $0.name : nil }
        return PoolUsage(name, used: used, limit: limit, caller: caller ?? "no token")
    }

    /// True from `open` until the connection is closed or evicted.
    public func contains(_ connection: ConnectionID) -> Bool { charges.contains(connection) }

    /// Adds an anonymous connection.
    public mutating func open(_ connection: ConnectionID, amount: Int) {
        precondition(!contains(connection), "the connection is already in the pool")
        lastSequence += 1
        insert(Charge(caller: nil, amount: amount, sequence: lastSequence), connection)
    }

    /// Charges a connection more, or less if `amount` is negative. Ignores unknown connections.
    public mutating func add(_ amount: Int, to connection: ConnectionID) {
        guard var charge = remove(connection) else { return }
        charge.amount += amount
        insert(charge, connection)
    }

    /// Moves a connection and its amount to a caller. Ignores unknown connections.
    public mutating func assign(_ connection: ConnectionID, to caller: String?) {
        guard var charge = remove(connection) else { return }
        charge.caller = caller == "" ? nil : caller
        insert(charge, connection)
    }

    /// Releases a connection's entire amount. Ignores unknown connections.
    public mutating func close(_ connection: ConnectionID) { _ = remove(connection) }

    /// Evicts connections until the pool is within its limit.
    ///
    /// `grown` is the connection that was charged last. It is evicted before others with the same
    /// caller and size, so that transfers in progress can finish.
    public mutating func evictExcess(after grown: ConnectionID? = nil) -> [Eviction] {
        var evictions: [Eviction] = []
        while used > limit, var victim = nextVictim {
            if let grown, let grownCharge = charges[grown], let other = charges[victim],
                grownCharge.account == other.account, grownCharge.amount == other.amount,
                isRankedBySize(grownCharge)
            {
                victim = grown
            }
            evictions.append(evict(victim))
        }
        return evictions
    }

    /// Evicts one connection in favor of a new one. Returns nil if all connections belong to
    /// callers who hold at most a sixteenth of the pool: an unauthenticated client does not
    /// displace those.
    public mutating func makeRoom() -> Eviction? {
        guard anonymousTotal > 0 || hasLargeCaller, let victim = nextVictim else { return nil }
        return evict(victim)
    }

    private var reserve: Int { limit / 16 }

    private var largestCaller: (name: String, total: Int)? {
        callers.first.map { ($0.value, -$0.key.first) }
    }

    private var hasLargeCaller: Bool { largestCaller?.total ?? 0 > reserve }

    private var nextVictim: ConnectionID? {
        let isAnonymous = anonymousTotal > reserve || anonymousTotal > 0 && !hasLargeCaller
        let account = TextKey(isAnonymous ? "" : largestCaller?.name ?? "")
        var ranked = ranks.elements(from: Pair(account, Pair(Int.min, 0)))
        return ranked.next()?.value
    }

    private mutating func evict(_ connection: ConnectionID) -> Eviction {
        Eviction(connection: connection, caller: remove(connection)?.caller)
    }

    private func isRankedBySize(_ charge: Charge) -> Bool {
        charge.caller != nil || !requiresTokens
    }

    private func rank(of charge: Charge) -> Rank {
        Pair(charge.account, Pair(isRankedBySize(charge) ? -charge.amount : 0, charge.sequence))
    }

    private mutating func insert(_ charge: Charge, _ connection: ConnectionID) {
        charges[connection] = charge
        ranks[rank(of: charge)] = connection
        adjustTotals(charge.amount, for: charge.caller)
    }

    private mutating func remove(_ connection: ConnectionID) -> Charge? {
        guard let charge = charges.removeValue(forKey: connection) else { return nil }
        ranks.removeValue(forKey: rank(of: charge))
        adjustTotals(-charge.amount, for: charge.caller)
        return charge
    }

    private mutating func adjustTotals(_ amount: Int, for caller: String?) {
        used += amount
        guard let caller else { return anonymousTotal += amount }
        let account = TextKey(caller)
        let old = totals.removeValue(forKey: account) ?? 0
        callers.removeValue(forKey: Pair(-old, account))
        guard old + amount != 0 else { return }
        totals[account] = old + amount
        callers[Pair(-(old + amount), account)] = caller
    }
}
