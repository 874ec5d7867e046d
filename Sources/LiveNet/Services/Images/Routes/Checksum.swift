import Protocols
import COpenSSL

/// Computes the checksum of a request body and compares it with the client's.
public final class Checksum {
    /// The algorithms, as tus names them.
    public static let names = ["sha1", "sha256", "md5"]
    static let fieldName = "Upload-Checksum"

    private let expected: [UInt8]
    private let context: OpaquePointer

    /// Parses the value of `Upload-Checksum`, such as `sha1 Kq5sNclPz7QV2+lfQIuc6R7oRu0=`; nil if
    /// it is invalid.
    public init?(_ text: String) {
        let parts = text.split(separator: " ")
        guard parts.count == 2, Self.names.contains(String(parts[0])),
            let expected = Base64.decode(parts[1].utf8),
            let algorithm = EVP_get_digestbyname(String(parts[0])),
            let context = EVP_MD_CTX_new()
        else { return nil }
        // This fails for an algorithm that no provider offers, such as MD5 in FIPS mode.
        guard EVP_DigestInit_ex2(context, algorithm, nil) == 1 else {
            EVP_MD_CTX_free(context)
            ERR_clear_error()
            return nil
        }
        self.expected = expected
        self.context = context
    }

    /// The checksum of a request that its route has accepted; nil if it has none.
    public convenience init?(in fields: HTTPFields) {
        self.init(fields.values(spelled: HTTPFields.Spelling(Self.fieldName)).first ?? "")
    }

    deinit { EVP_MD_CTX_free(context) }

    public func add(_ bytes: [UInt8]) { EVP_DigestUpdate(context, bytes, bytes.count) }

    /// True if the checksum matches. Read it only once, after adding the last bytes.
    public var matches: Bool {
        var length: UInt32 = 0
        let digest = [UInt8](unsafeUninitializedCapacity: 64) { bytes, count in
            EVP_DigestFinal_ex(context, bytes.baseAddress, &length)
            count = Int(length)
        }
        return digest == expected
    }
}
