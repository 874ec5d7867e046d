import ParleyKernel
import COpenSSL
import Glibc

/// When a certificate expires, and whether its renewal is overdue.
package struct CertificateExpiry: CustomStringConvertible {
    /// In seconds since 1970.
    package private(set) var time: Int
    private var renewalTime: Int
    /// `time` is that of an issuer.
    private var isIssuer = false

    init(of certificate: OpaquePointer) {
        func seconds(_ time: UnsafePointer<ASN1_TIME>?) -> Int {
            var parts = tm()
            return ASN1_TIME_to_tm(time, &parts) == 1 ? max(timegm(&parts), 0) : 0
        }
        time = seconds(X509_get0_notAfter(certificate))
        // Automatic renewal usually begins when a third of the lifetime is left.
        let lifetime = max(time - seconds(X509_get0_notBefore(certificate)), 0)
        renewalTime = time - min(14 * 86_400, lifetime / 4)
    }

    /// A chain is valid only as long as all its certificates are.
    mutating func include(issuer: CertificateExpiry) {
        if issuer.time < time {
            time = issuer.time
            isIssuer = true
        }
        renewalTime = min(renewalTime, issuer.renewalTime)
    }

    private var now: Int { Int(WallTime.now.milliseconds / 1_000) }
    package var isNear: Bool { renewalTime < now }
    package var isPast: Bool { time < now }

    package var description: String {
        let text = CivilTime(WallTime(milliseconds: Int64(time) * 1_000)).text
        let minute = text.prefix(16).replacing("T", with: " ")
        return "\(isPast ? "expired" : "expires") on \(minute) UTC"
            + (isIssuer ? ", with a CA in its chain" : "")
    }
}
