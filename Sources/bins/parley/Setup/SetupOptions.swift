import LiveServer
import ProgramKit

/// The arguments of `parley cluster init` and `renew`.
struct SetupOptions {
    /// Issue new certificates even if the present ones are valid.
    let isRenewal: Bool
    var path = "parley-cluster"
    /// The words of a `ServerList`.
    var hosts: [String] = []
    var names: [HostName] = []
    var days = CertificateAuthority.defaultDays
    var authorityFile: String?
    var authorityKeyFile: String?
    var hasNewAddresses = false
    var hasNewCA = false
    var hasNewKeys = false

    init(_ arguments: inout Arguments, isRenewal: Bool) throws {
        self.isRenewal = isRenewal
        while let argument = arguments.next() {
            switch argument {
            case "--dir": path = try Self.path(&arguments, of: argument)
            case "--name": names += try arguments.list(of: argument).map { try HostName($0) }
            case "--days": days = try arguments.number(of: argument, in: 1...36_500)
            case "--ca-cert": authorityFile = try Self.path(&arguments, of: argument)
            case "--ca-key": authorityKeyFile = try Self.path(&arguments, of: argument)
            case "--new-addresses" where !isRenewal: hasNewAddresses = true
            case "--new-ca" where isRenewal: hasNewCA = true
            case "--new-keys" where isRenewal: hasNewKeys = true
            case "-" where !isRenewal: hosts.append(argument)
            case _ where isRenewal || argument.hasPrefix("-"): throw UsageError.unknown(argument)
            default:
                var list = Arguments([argument])
                hosts += try list.list(of: "HOST")
            }
        }
    }

    private static func path(_ arguments: inout Arguments, of option: String) throws -> String {
        let path = SettingValue.path(try arguments.value(of: option))
        guard !path.isEmpty else { throw UsageError("\(option) is empty") }
        return path
    }
}
