import COpenSSL
import Glibc

/// When a certificate expires, and whether its renewal is overdue.
package struct CertificateExpiry: CustomStringConvertible {
    /// In seconds since 1970.
    package let time: Int
    private var notice = 14 * 86_400

    package init(time: Int) { self.time = time }

    init(of certificate: OpaquePointer) {
        func seconds(_ time: UnsafePointer<ASN1_TIME>?) -> Int {
            var parts = tm()
            return ASN1_TIME_to_tm(time, &parts) == 1 ? max(timegm(&parts), 0) : 0
        }
        time = seconds(X509_get0_notAfter(certificate))
        // Automatic renewal usually begins when a third of the lifetime is left.
        notice = min(notice, max(time - seconds(X509_get0_notBefore(certificate)), 0) / 4)
    }

    private var secondsLeft: Int { time - Int(WallTime.now.milliseconds / 1_000) }
    package var isNear: Bool { secondsLeft < notice }
    package var isPast: Bool { secondsLeft < 0 }

    package var description: String {
        let text = CivilTime(WallTime(milliseconds: Int64(time) * 1_000)).text
        let minute = text.prefix(16).replacing("T", with: " ")
        return "\(isPast ? "expired" : "expires") on \(minute) UTC"
    }
}
