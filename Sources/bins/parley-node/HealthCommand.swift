import Console
import LiveNet
import Protocols

/// `parley-node healthcheck`: checks the health of the local node that has the same settings.
enum HealthCommand {
    static let usage = """
        usage: parley-node healthcheck [--flag value ...]

        Asks the node that runs on this machine, with the same settings, whether it can do its work. It says
        nothing about the cluster: a node that waits for the others is healthy.

        Exit status: 0 healthy, 1 not, and a line says why, 2 bad settings.

        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        let settings: NodeSettings
        do {
            settings = try NodeSettings(
                arguments: Array(words.rest), environment: Setting.environment)
        } catch {
            complain("\(error)")
            return 2
        }
        guard let endpoint = settings.http ?? settings.xmlRPC else {
            complain("the node has neither PORT nor XMLRPC_PORT, so it cannot be asked")
            return 2
        }
        do {
            let answer = try HTTPClient(endpoint.fromHere)
                .ask("GET", "/health", within: .seconds(2))
            guard answer.status != .ok else { return 0 }
            complain(answer.detail)
        } catch let failure as HTTPClient.Failure {
            complain("\(endpoint.fromHere): \(failure.reason)")
        }
        return 1
    }
}
