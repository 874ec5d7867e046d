/// Identifies the random streams of a world. Each depends only on the seed, so that random choices
/// in one part of the world do not affect another part.
package enum Stream {
    case focus
    case subjects
    case capacities
    case backups
    case options
    case undersized
    case host(Int)
    case ticks(Int)
    case disk(Int)
    case faultDetails(Int)
    case path(Int)
    case link(Int)
    case client(Int)
    case clientLink(Int)
    case load
    case plannedFault(UInt32)
    case fault(Fault)
    case stumbles
    case finalPhase
    case afterBranch
    case presence
    case clusters
    case cluster(Int)
    case calls(Int)
    case cuts
    case fuzzers

    package func prng(_ seed: UInt64) -> Prng {
        let (kind, number): (UInt64, UInt64) =
            switch self {
            case .options: (1, 0)
            case .subjects: (2, 0)
            case .focus: (40, 0)
            case .capacities: (70, 0)
            case .backups: (71, 0)
            case .undersized: (3, 0)
            case .host(let host): (4, UInt64(host))
            case .ticks(let host): (5, UInt64(host))
            case .disk(let host): (6, UInt64(host))
            case .faultDetails(let host): (7, UInt64(host))
            case .path(let path): (9, UInt64(path))
            case .link(let link): (10, UInt64(link))
            case .client(let client): (11, UInt64(bitPattern: Int64(client)))
            case .clientLink(let client): (12, UInt64(bitPattern: Int64(client)))
            case .load: (13, 0)
            case .plannedFault(let salt): (14, UInt64(salt))
            case .fault(let fault): (15, UInt64(fault.rawValue))
            case .stumbles: (16, 0)
            case .finalPhase: (17, 0)
            case .afterBranch: (18, 0)
            case .presence: (19, 0)
            case .clusters: (20, 0)
            case .cluster(let cluster): (21, UInt64(cluster))
            case .calls(let pair): (23, UInt64(pair))
            case .cuts: (24, 0)
            case .fuzzers: (43, 0)
            }
        // Seeds and numbers are small and close together. Two rounds of mixing make their streams
        // independent.
        var first = Prng(seed: seed ^ kind << 56)
        var second = Prng(seed: first.next() ^ number &* 0xA24B_AED4_963E_E407)
        return second.split()
    }
}
