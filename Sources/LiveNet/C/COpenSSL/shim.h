// libcrypto's EVP interface, TLS, and getrandom, which Swift's Glibc module omits.
#pragma once
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/err.h>
#include <openssl/params.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/random.h>

// HKDF with SHA-256, extract and expand (RFC 5869); returns 1 on success. Written in C because the
// parameter list keeps pointers, which Swift only guarantees for the duration of one call.
static inline int parley_hkdf_sha256(
    EVP_KDF *kdf, const unsigned char *key, size_t key_length, const unsigned char *salt,
    size_t salt_length, const unsigned char *info, size_t info_length, unsigned char *out,
    size_t out_length)
{
    EVP_KDF_CTX *context = EVP_KDF_CTX_new(kdf);
    if (context == NULL) {
        return 0;
    }
    char digest[] = "SHA2-256";
    OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)key, key_length),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, (void *)salt, salt_length),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)info, info_length),
        OSSL_PARAM_construct_end(),
    };
    int status = EVP_KDF_derive(context, out, out_length, parameters);
    EVP_KDF_CTX_free(context);
    return status;
}

// These are macros in OpenSSL.
static inline int parley_tls13_only(SSL_CTX *context)
{
    return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
}

// An intermediate certificate of a server; NULL after the last one.
static inline X509 *parley_chain_certificate(SSL_CTX *context, int index)
{
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    return index < sk_X509_num(chain) ? sk_X509_value(chain, index) : NULL;
}

// Idle connections keep no buffers.
static inline void parley_release_buffers(SSL_CTX *context)
{
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
}

static inline int parley_name_server(SSL *session, const char *host)
{
    return SSL_set_tlsext_host_name(session, (void *)host) == 1;
}
