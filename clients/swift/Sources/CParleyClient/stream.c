#include "CParleyClient.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

_Static_assert(PARLEY_CAUSE_SIZE >= CURL_ERROR_SIZE, "libcurl writes its errors there");

// By default, OpenSSL frees its global state at exit, while our threads may still be using it. It is
// looked up at run time, because libcurl may have been built with another TLS library.
static void keep_openssl_at_exit(void) {
    const uint64_t no_atexit = 0x80000;  // OPENSSL_INIT_NO_ATEXIT
    int (*init_crypto)(uint64_t, const void *) =
        dlsym(dlopen(NULL, RTLD_LAZY), "OPENSSL_init_crypto");
    if (init_crypto) init_crypto(no_atexit, NULL);
}

static void initialize(void) {
    keep_openssl_at_exit();
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

struct handshake {
    int milliseconds;
    int error;
};

// Returns 0 or an error number.
static int connect_within(int descriptor, const struct curl_sockaddr *to, int milliseconds) {
    // A child process that inherited the socket would keep our request in a wait queue.
    fcntl(descriptor, F_SETFD, FD_CLOEXEC);
    fcntl(descriptor, F_SETFL, O_NONBLOCK);
    if (connect(descriptor, &to->addr, to->addrlen) < 0 && errno != EINPROGRESS) return errno;
    int count = poll(&(struct pollfd){.fd = descriptor, .events = POLLOUT}, 1, milliseconds);
    if (count <= 0) return count < 0 ? errno : ETIMEDOUT;
    int error = 0;
    getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    return error;
}

// libcurl's own timeout includes TLS, which can take long on a busy machine.
static curl_socket_t open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *to) {
    (void)purpose;
    struct handshake *handshake = context;
    int descriptor = socket(to->family, to->socktype, to->protocol);
    handshake->error =
        descriptor < 0 ? errno : connect_within(descriptor, to, handshake->milliseconds);
    if (!handshake->error) return descriptor;
    if (descriptor >= 0) close(descriptor);
    return CURL_SOCKET_BAD;
}

static int already_connected(void *unused, curl_socket_t socket, curlsocktype purpose) {
    (void)unused;
    (void)socket;
    (void)purpose;
    return CURL_SOCKOPT_ALREADY_CONNECTED;
}

void *parley_connect(const char *url, const char *ip, const char *authority,
                     int handshake_milliseconds, long milliseconds, char *cause) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, initialize);
    cause[0] = 0;
    CURL *curl = curl_easy_init();
    CURLcode code = CURLE_FAILED_INIT;
    struct handshake handshake = {handshake_milliseconds, 0};
    if (curl) {
        curl_easy_setopt(curl, CURLOPT_URL, url);
        curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
        curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, milliseconds);
        curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
        curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(curl, CURLOPT_PROXY, "");
        curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
        curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, &handshake);
        curl_easy_setopt(curl, CURLOPT_SOCKOPTFUNCTION, already_connected);
        if (authority) {
            curl_easy_setopt(curl, CURLOPT_CAINFO, authority);
            curl_easy_setopt(curl, CURLOPT_CAPATH, (char *)NULL);
        }
        struct curl_slist *route = NULL;
        if (ip) {
            // SNI and certificate verification still use the URL's host.
            char entry[80];
            snprintf(entry, sizeof entry, "::%s:", ip);
            route = curl_slist_append(NULL, entry);
            curl_easy_setopt(curl, CURLOPT_CONNECT_TO, route);
        }
        curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, cause);
        code = curl_easy_perform(curl);
        curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, (char *)NULL);
        curl_easy_setopt(curl, CURLOPT_CONNECT_TO, (struct curl_slist *)NULL);
        curl_slist_free_all(route);
    }
    if (code == CURLE_OK) return curl;
    if (code == CURLE_SSL_CACERT_BADFILE && authority) {
        snprintf(cause, PARLEY_CAUSE_SIZE,
                 "the CA file %s is unreadable or damaged; save it as PEM, in UTF-8", authority);
    } else if (!cause[0] || handshake.error) {
        snprintf(cause, PARLEY_CAUSE_SIZE, "%s",
                 handshake.error ? strerror(handshake.error) : curl_easy_strerror(code));
    }
    curl_easy_cleanup(curl);
    return NULL;
}

int parley_socket(void *stream) {
    curl_socket_t socket = CURL_SOCKET_BAD;
    curl_easy_getinfo(stream, CURLINFO_ACTIVESOCKET, &socket);
    return socket;
}

void parley_close(void *stream) { curl_easy_cleanup(stream); }

static long outcome(CURLcode code, size_t count) {
    if (code == CURLE_OK) return (long)count;
    return code == CURLE_AGAIN ? PARLEY_AGAIN : PARLEY_BROKEN;
}

long parley_write(void *stream, const void *bytes, size_t count) {
    size_t done = 0;
    CURLcode code = curl_easy_send(stream, bytes, count, &done);
    return outcome(code, done);
}

long parley_read(void *stream, void *bytes, size_t count) {
    size_t done = 0;
    CURLcode code = curl_easy_recv(stream, bytes, count, &done);
    return outcome(code, done);
}
