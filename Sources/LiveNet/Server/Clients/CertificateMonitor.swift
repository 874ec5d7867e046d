import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// Holds the certificate for clients, reloads it when its files change, and warns before it expires.
final class CertificateMonitor {
    private(set) var context: TLSContext
    private let settings: NodeSettings
    private let log: Log
    private var loadedVersion, lastVersion: [Int]
    private var nextCheck = Instant.zero, nextWarning = Instant.zero

    /// Returns nil if no certificate is configured.
    init?(_ settings: NodeSettings, log: Log) throws(SettingError) {
        let version = Self.fileVersion(settings)
        guard let context = try settings.loadCertificate() else { return nil }
        self.context = context
        self.settings = settings
        self.log = log
        loadedVersion = version
        lastVersion = version
    }

    func check(_ now: Instant) {
        guard now >= nextCheck else { return }
        nextCheck = now + .seconds(1)
        // The two files are often replaced one after the other, so wait until both are at rest.
        let version = Self.fileVersion(settings)
        if exchange(&lastVersion, with: version) == version, version != loadedVersion { reload() }
        guard now >= nextWarning, let expiry = context.expiry, expiry.isNear else { return }
        nextWarning = now + .seconds(3_600)
        log.write(
            expiry.isPast ? .error : .warning, "the certificate \(expiry): renew TLS_CERT", [:])
    }

    /// Existing connections are not affected.
    func reload() {
        loadedVersion = Self.fileVersion(settings)
        do throws(SettingError) {
            context = try settings.loadCertificate() ?? context
            nextWarning = .zero
            log.info("certificate read again")
        } catch {
            log.error("the old certificate stays: \(error)")
        }
    }

    /// Changes with a file's content or permissions, and with the target of a symbolic link.
    private static func fileVersion(_ settings: NodeSettings) -> [Int] {
        guard let (certificate, key) = settings.certificate else { return [] }
        return [certificate, key].flatMap { path -> [Int] in
            var file = stat()
            guard stat(path, &file) == 0 else { return [] }
            return [
                Int(truncatingIfNeeded: file.st_ino), file.st_ctim.tv_sec, file.st_ctim.tv_nsec,
            ]
        }
    }
}
