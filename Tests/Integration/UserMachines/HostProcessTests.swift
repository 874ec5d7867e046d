import Glibc
import Testing

@testable import IntegrationSupport

/// An example program that reads requests from a named pipe, and answers each with one line.
private final class HostProcess {
    let process: ChildProcess
    private let files = TemporaryDirectory()
    private let input: Int32

    init(_ name: String, id: Int, in group: HostGroup) throws {
        let pipe = files.path + "/input"
        guard mkfifo(pipe, 0o600) == 0 else { throw LiveFailure("\(pipe) cannot be created") }
        input = open(pipe, O_RDWR | O_CLOEXEC)
        process = try ChildProcess(
            "/bin/sh",
            ["-c", #"exec "$0" <"$1/input" >"$1/answers""#, try program(name), files.path],
            environment: [
                "HOST_ID": "\(id)", "HOST_ADDRESSES": group.addresses.joined(separator: ","),
                "HOST_DIRECTORY": group.directory(id), "HOST_KEY": HostGroup.key,
            ], output: files.path + "/log")
    }

    deinit { close(input) }

    func request(_ number: Int) throws -> String {
        let count = answers.count
        let line = Array("\(number)\n".utf8)
        _ = Glibc.write(input, line, line.count)
        try eventually("an answer to \(number); the log: \(text("log"))", within: 60) {
            answers.count > count
        }
        return answers[count]
    }

    /// Repeats an idempotent request while it times out.
    func requestUntilAnswered(_ number: Int) throws -> String {
        var answer = ""
        try eventually("\(number) succeeds: \(answer); the log: \(text("log"))", within: 60) {
            answer = try request(number)
            return !answer.hasPrefix("error")
        }
        return answer
    }

    /// Complete lines only.
    private var answers: [String] {
        text("answers").split(separator: "\n", omittingEmptySubsequences: false).dropLast()
            .map(String.init)
    }

    private func text(_ name: String) -> String {
        String(decoding: contents(of: "\(files.path)/\(name)"), as: UTF8.self)
    }
}

extension Live {
    @Suite("an example as three processes")
    struct HostProcessTests {
        @Test("the replicated counter survives kill -9 of each host, and then of all")
        func counter() throws {
            let group = HostGroup(hosts: 3)
            func start(_ index: Int) throws -> HostProcess {
                try HostProcess("counter-host", id: index + 1, in: group)
            }
            // Adding 0 reads the counter.
            var hosts = try (0..<3).map(start)
            var sum = 0
            #expect(try hosts[0].requestUntilAnswered(0) == "0")
            for index in hosts.indices {
                sum += 1
                #expect(try hosts[index].request(1) == "\(sum)")
                hosts[index].process.kill()
                #expect(hosts[index].process.end == .killed(SIGKILL))
                // The majority has the dead host's last addition, and continues without it.
                let survivor = hosts[(index + 1) % 3]
                #expect(try survivor.requestUntilAnswered(0) == "\(sum)")
                sum += 10
                #expect(try survivor.request(10) == "\(sum)")
                hosts[index] = try start(index)
                #expect(try hosts[index].requestUntilAnswered(0) == "\(sum)")
            }
            for host in hosts { host.process.kill() }
            hosts = try (0..<3).map(start)
            for host in hosts { #expect(try host.requestUntilAnswered(0) == "33") }
        }

        @Test("two-phase commit keeps its decisions when all hosts are killed")
        func twoPhaseCommit() throws {
            let group = HostGroup(hosts: 3)
            func start(_ id: Int) throws -> HostProcess {
                try HostProcess("commit-host", id: id, in: group)
            }
            var hosts = try (1...3).map(start)
            // Transactions abort until all links are up.
            var committed = 0
            try eventually("a transaction commits", within: 60) {
                committed += 1
                return try hosts[0].request(committed) == "committed"
            }
            hosts[2].process.kill()
            let aborted = committed + 1
            #expect(try hosts[0].requestUntilAnswered(aborted) == "aborted")
            for host in hosts.prefix(2) { host.process.kill() }
            hosts = try (1...3).map(start)
            for host in hosts {
                #expect(try host.requestUntilAnswered(committed) == "committed")
                #expect(try host.requestUntilAnswered(aborted) == "aborted")
            }
        }
    }
}
