import LiveLoop
import LiveServer
import ProgramKit
import Protocols

/// `parley-node healthcheck`: checks the health of the local node that has the same settings.
enum HealthCommand {
    static let usage = """
        usage: parley-node healthcheck [--flag value ...]

        Checks the health of the node that runs on this machine with the same settings. It does
        not check the cluster: a node that is waiting for its peers is healthy.

        Exit status: 0 healthy, 1 unhealthy (the reason is printed), 2 bad settings.

        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let settings: NodeSettings
        do {
            settings = try NodeSettings(
                arguments: Array(arguments.remaining), environment: Setting.environment)
        } catch {
            printError("\(error)")
            return 2
        }
        guard let endpoint = settings.http ?? settings.xmlRPC else {
            printError("the node has neither PORT nor XMLRPC_PORT, so it cannot be checked")
            return 2
        }
        do {
            let response = try HTTPClient(endpoint.connectable)
                .request("GET", "/health", within: .seconds(2))
            guard response.status != .ok else { return 0 }
            printError(response.detail)
        } catch let failure as HTTPClient.Failure {
            printError("\(endpoint.connectable): \(failure.reason)")
        }
        return 1
    }
}
