import ParleyKernel
import COpenSSL
import Glibc

/// The algorithms, fetched from libcrypto once, because a fetch costs more than sealing a small
/// frame.
package enum Algorithms {
    /// AES with a 256-bit key in Galois/counter mode (NIST SP 800-38D).
    nonisolated(unsafe) static let aes256gcm: OpaquePointer = require(
        EVP_CIPHER_fetch(nil, "AES-256-GCM", nil), "AES-256-GCM")
    /// SHA-256 (FIPS 180-4).
    package nonisolated(unsafe) static let sha256: OpaquePointer = require(
        EVP_MD_fetch(nil, "SHA2-256", nil), "SHA2-256")
    /// HKDF (RFC 5869).
    nonisolated(unsafe) static let hkdf: OpaquePointer = require(
        EVP_KDF_fetch(nil, "HKDF", nil), "HKDF")

    private static func require(_ algorithm: OpaquePointer?, _ name: String) -> OpaquePointer {
        guard let algorithm else { preconditionFailure("libcrypto has no \(name)") }
        return algorithm
    }
}

/// AES-256-GCM under one key, for one message at a time (NIST SP 800-38D).
package final class MessageCipher {
    package static let tagLength = 16

    private let context: OpaquePointer
    let seals: Bool
    private var isOK = true

    package init(key: [UInt8], seals: Bool) {
        precondition(key.count == 32)
        guard let context = EVP_CIPHER_CTX_new() else { preconditionFailure("out of memory") }
        self.context = context
        self.seals = seals
        let status = EVP_CipherInit_ex2(
            context, Algorithms.aes256gcm, key, nil, seals ? 1 : 0, nil)
        precondition(status == 1, "libcrypto rejected the AES-256 key")
    }

    deinit { EVP_CIPHER_CTX_free(context) }

    /// Begins a message. Never use a nonce (12 bytes) for two messages under the same key.
    package func begin(nonce: UnsafePointer<UInt8>) {
        isOK = EVP_CipherInit_ex2(context, nil, nil, nonce, -1, nil) == 1
    }

    /// Encrypts or decrypts the next bytes, possibly in place. If `out` is nil, they are associated
    /// data, which is only authenticated.
    package func update(
        _ bytes: UnsafePointer<UInt8>, _ count: Int, to out: UnsafeMutablePointer<UInt8>?
    ) {
        guard count > 0 else { return }
        var written: Int32 = 0
        isOK = isOK && EVP_CipherUpdate(context, out, &written, bytes, Int32(count)) == 1
    }

    /// Ends a message. When sealing, writes the tag. When opening, verifies the tag and returns
    /// false if authentication fails.
    package func end(tag: UnsafeMutableRawPointer) -> Bool {
        func controlTag(_ control: Int32) -> Bool {
            EVP_CIPHER_CTX_ctrl(context, control, Int32(Self.tagLength), tag) == 1
        }
        var none: UInt8 = 0
        var written: Int32 = 0
        let isValid =
            isOK && (seals || controlTag(EVP_CTRL_AEAD_SET_TAG))
            && EVP_CipherFinal_ex(context, &none, &written) == 1
            && (!seals || controlTag(EVP_CTRL_AEAD_GET_TAG))
        // The error queue is shared with the TLS sessions of this thread.
        if !isValid { ERR_clear_error() }
        return isValid
    }
}

/// The 32-byte SHA-256 of the concatenated parts.
public func sha256(_ parts: [UInt8]...) -> [UInt8] {
    let context = EVP_MD_CTX_new()
    defer { EVP_MD_CTX_free(context) }
    var ok = EVP_DigestInit_ex2(context, Algorithms.sha256, nil) == 1
    for part in parts {
        ok = ok && EVP_DigestUpdate(context, part, part.count) == 1
    }
    let digest = [UInt8](unsafeUninitializedCapacity: 32) { bytes, count in
        ok = ok && EVP_DigestFinal_ex(context, bytes.baseAddress, nil) == 1
        count = 32
    }
    precondition(ok, "libcrypto cannot compute SHA-256")
    return digest
}

/// Derives `length` bytes of key material with HKDF-SHA256 (RFC 5869), extract and expand.
package func hkdfSHA256(key: [UInt8], salt: [UInt8], info: [UInt8], length: Int) -> [UInt8] {
    var derived = [UInt8](repeating: 0, count: length)
    let status = parley_hkdf_sha256(
        Algorithms.hkdf, key, key.count, salt, salt.count, info, info.count, &derived, length)
    precondition(status == 1, "libcrypto cannot derive keys by HKDF")
    return derived
}

/// `count` random bytes from the kernel (getrandom). Blocks only early during boot.
public func randomBytes(_ count: Int) -> [UInt8] {
    [UInt8](unsafeUninitializedCapacity: count) { bytes, filled in
        while filled < count {
            let got = getrandom(bytes.baseAddress! + filled, count - filled, 0)
            if got < 0 {
                precondition(errno == EINTR, "getrandom fails with error \(errno)")
                continue
            }
            filled += got
        }
    }
}

/// A random 64-bit number from the kernel, for seeds and incarnations.
public func randomNumber() -> UInt64 {
    randomBytes(8).withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
}

extension WallTime {
    /// The current wall-clock time.
    public static var now: WallTime {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return WallTime(milliseconds: Int64(now.tv_sec) * 1000 + Int64(now.tv_nsec) / 1_000_000)
    }
}

/// Encodes bytes as lowercase hexadecimal.
public func hexString(_ bytes: [UInt8]) -> String {
    String(unsafeUninitializedCapacity: bytes.count * 2) { text in
        for (position, byte) in bytes.enumerated() {
            text[2 * position] = hexDigit(byte >> 4)
            text[2 * position + 1] = hexDigit(byte & 15)
        }
        return bytes.count * 2
    }
}

/// Nil unless the text consists of pairs of hexadecimal digits.
package func decodeHex(_ digits: [UInt8]) -> [UInt8]? {
    let values = digits.compactMap(\.hexadecimalValue)
    guard values.count == digits.count, values.count % 2 == 0 else { return nil }
    return stride(from: 0, to: values.count, by: 2).map { values[$0] << 4 | values[$0 + 1] }
}

private func hexDigit(_ value: UInt8) -> UInt8 { value < 10 ? 48 + value : 87 + value }
