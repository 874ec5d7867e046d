// libcurl. Its options are set by a variadic function, which Swift does not import.
#pragma once
#include <curl/curl.h>

static inline CURLcode parley_curl_set_number(CURL *curl, CURLoption option, long value)
{
    return (curl_easy_setopt)(curl, option, value);
}

// libcurl copies the string.
static inline CURLcode parley_curl_set_string(CURL *curl, CURLoption option, const char *value)
{
    return (curl_easy_setopt)(curl, option, value);
}

// Trusts only the certificate authorities in these PEM bytes.
static inline CURLcode parley_curl_trust_only(CURL *curl, const void *pem, size_t length)
{
    struct curl_blob blob = {(void *)pem, length, CURL_BLOB_COPY};
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    return curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, &blob);
}

// Performs the request. `error` has CURL_ERROR_SIZE bytes; both callbacks get `context`.
static inline CURLcode parley_curl_perform(
    CURL *curl, void *context, curl_write_callback write, curl_xferinfo_callback progress,
    char *error, long *status)
{
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, write);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, context);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, context);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error);
#if LIBCURL_VERSION_NUM >= 0x075700
    // Otherwise a request that has timed out still waits for a silent name server.
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L);
#endif
    CURLcode code = curl_easy_perform(curl);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, status);
    return code;
}

// Sends the token as `Authorization: Bearer`.
static inline CURLcode parley_curl_set_bearer(CURL *curl, const char *token)
{
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    return curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, token);
}
