import LiveCodecs
import LiveLoop
import Protocols

// What `parley doctor` says about addresses, certificates and tokens.
extension DoctorCommand.Report {
    func diagnoseConnections(_ survey: MemberSurvey) {
        for (server, error) in survey.failures {
            diagnose(error, at: "\(server.address)", haveAllAnswered: survey.haveAllAnswered)
        }
        for balancer in survey.balancers { checkCertificate(of: balancer.server, expiry: .max) }
        // The check of the quorum names those that are down.
        for name in survey.unasked where survey.isConnected(name) {
            warn(
                "could not ask \(name), although other members reach it",
                "Add its address to PARLEY_HTTP_NODES or --node, or run this on its server.")
        }
    }

    /// - Parameter offset: In milliseconds.
    func warnAboutClock(of machine: String, _ offset: Int64, _ reference: String) {
        warn(
            "the clock of \(machine) is \((abs(offset) + 500) / 1_000) s \(offset > 0 ? "ahead of" : "behind") \(reference)",
            "Timestamps and schedules are off, and beyond a minute, valid tokens may be refused. Run chrony or "
                + "systemd-timesyncd on all machines.")
    }

    /// - Parameter expiry: That of the chain that the node presents, in seconds since 1970.
    func checkCertificate(of server: HTTPClient, expiry: Int64) {
        func problem(at time: WallTime) -> String? {
            var strict = server
            strict.trust = try? ClusterLocator.trust(for: server.endpoint, isEncrypted: true)
            strict.trust?.verifyStrictly(at: time)
            do { _ = try strict.request("GET", "/health", within: .seconds(2)) } catch {
                return Self.certificateProblem(error)
            }
            return nil
        }
        guard server.trust != nil else { return }
        let soon = WallTime(milliseconds: WallTime.now.milliseconds + 14 * 86_400_000)
        if let cause = problem(at: .now) {
            bad(
                "strict clients reject the certificate of \(server.address): \(cause)",
                Self.replacement)
        } else if expiry > soon.milliseconds / 1_000, problem(at: soon) != nil {
            warn(
                "a certificate in the chain of \(server.address) expires within 14 days",
                Self.replacement)
        }
    }

    private static func certificateProblem(_ error: any Error) -> String? {
        let start = "TLS failed ("
        guard let reason = (error as? HTTPClient.Failure)?.reason, reason.hasPrefix(start) else {
            return nil
        }
        return String(reason.dropFirst(start.count).prefix { $0 != ")" })
    }

    private func diagnose(_ error: any Error, at address: String, haveAllAnswered: Bool) {
        if let cause = Self.certificateProblem(error) {
            return bad(
                "the certificate of \(address) is not accepted: \(cause)",
                cause.contains("expired")
                    ? Finding.renewal
                    : "PARLEY_CA must name its authority, and the certificate this host.")
        }
        guard let refusal = error as? AccessRefusal else {
            return bad(
                "no response from \(address): \((error as? HTTPClient.Failure)?.reason ?? "\(error)")",
                haveAllAnswered
                    ? "All members answer at other addresses. If this one is outdated, take it out of PARLEY_HTTP_NODES; "
                        + "for operator.env, see docs/Cluster.md. Otherwise, check its firewall or proxy."
                    : "Check that the node is running, and read the last line of its log. If it is running, a firewall "
                        + "may be blocking this machine.")
        }
        var remedy =
            "On one of the cluster's servers, create a token for PARLEY_ACCESS: parley access token --user doctor --read 'node*:' --for 1h"
        if refusal.response.detail.contains("TLS") { remedy = "" }
        if let clock = refusal.clock, clock.isSkewed {
            warnAboutClock(of: address, clock.offset, "this machine")
            remedy = "Correct the clock."
        }
        bad("\(address): \(refusal)", remedy)
    }
}
