import ProgramKit

/// The servers of a cluster, each with the number of its node.
struct ServerList: Equatable {
    private var byNumber: [Int: HostName] = [:]

    /// Each word is `HOST`, which gets the next number, `3=HOST`, or `-`, which skips a number.
    init(_ words: [String] = []) throws {
        var number = 0
        for word in words {
            number += 1
            guard word != "-" else { continue }
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            if parts.count == 2 { number = Int(parts[0].trimmingPrefix("node")) ?? 0 }
            guard (1...65_535).contains(number) else {
                throw UsageError("'\(word)' needs a number from 1 to 65535, as in 3=10.0.0.3")
            }
            let host = try HostName(String(parts[parts.count - 1]))
            guard self[number] == nil else { throw UsageError("node\(number) is listed twice") }
            guard !hosts.contains(host) else { throw UsageError("\(host.text) is listed twice") }
            byNumber[number] = host
        }
    }

    subscript(number: Int) -> HostName? { byNumber[number] }

    var isEmpty: Bool { byNumber.isEmpty }
    var numbers: [Int] { byNumber.keys.sorted() }
    var hosts: [HostName] { numbers.compactMap { self[$0] } }

    /// Has numbers only after a gap, so that earlier releases can read a list without one.
    var words: [String] {
        zip(numbers, hosts).map { $0 == 1 || self[$0 - 1] != nil ? $1.text : "\($0)=\($1.text)" }
    }

    /// The value of `PEERS`.
    var peers: String {
        zip(numbers, hosts).map { "\($0)=\($1.endpoint(7000))" }.joined(separator: ",")
    }

    func urls(_ scheme: String, port: UInt16) -> String {
        hosts.map { "\(scheme)://\($0.endpoint(port))" }.joined(separator: ",")
    }

    /// Throws if the list would give no working cluster, or seems to be that of another one.
    func check(replacing previous: ServerList, in path: String, hasMoved: Bool) throws {
        for (number, host) in zip(numbers, hosts) {
            if hosts.count > 1 && host.isLoopback || !host.isRoutable {
                throw UsageError(
                    "other machines cannot reach \(host.text); parley up starts a local cluster")
            }
            // When servers move, one may get the former address of another.
            if hasMoved, numbers == previous.numbers { continue }
            if let old = previous.numbers.first(where: { previous[$0] == host }), old != number {
                throw SetupError(
                    "\(host.text) is node\(old) in \(path): keep the order of the hosts, or write \(old)=\(host.text)"
                )
            }
        }
        // Two clusters must not share their keys.
        guard hasMoved || previous.isEmpty || previous.hosts.contains(where: hosts.contains) else {
            throw SetupError(
                "\(path) belongs to the cluster of \(previous.hosts.map(\.text).joined(separator: ", ")). If that "
                    + "cluster has moved, add --new-addresses. For a new cluster, name another directory with --dir"
            )
        }
    }

    /// One line for each node that differs, with what a running cluster needs.
    func changes(since previous: ServerList, hasMoved: Bool) -> [String] {
        Set(numbers + previous.numbers).sorted().compactMap { number in
            let old = previous[number]
            let new = self[number]
            guard old != new else { return nil }
            let change = "  node\(number): \(old?.text ?? "new") -> \(new?.text ?? "dropped")"
            let action = old == nil ? "add" : new == nil ? "remove" : "replace"
            return hasMoved && action == "replace"
                ? change
                : "\(change); a running cluster needs parley cluster \(action) node\(number)"
        }
    }
}
