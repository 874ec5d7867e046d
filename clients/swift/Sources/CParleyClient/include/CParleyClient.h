// The parts of the client that Swift cannot express: libcurl's variadic functions, and a signal
// handler.
#pragma once

#include <stddef.h>

enum { PARLEY_AGAIN = -1, PARLEY_BROKEN = -2, PARLEY_CAUSE_SIZE = 256 };

// Writes the IP addresses of a host, separated by spaces, with IPv6 addresses in brackets. Writes
// none if the lookup fails. Blocks.
void parley_resolve(const char *host, char *addresses, size_t size);

// Connects, with TLS if the URL starts with https, without sending a request. Blocks. On failure,
// returns NULL and fills `cause`. `ip` is the address to connect to; NULL resolves the URL's host.
// `authority` is the path of a CA file, or NULL for the system's CAs.
// The TCP handshake may take `handshake_milliseconds` of the `milliseconds`.
void *parley_connect(const char *url, const char *ip, const char *authority,
                     int handshake_milliseconds, long milliseconds, char *cause);
int parley_socket(void *stream);
void parley_close(void *stream);

// These never block. They return a byte count, PARLEY_AGAIN or PARLEY_BROKEN. After PARLEY_AGAIN,
// TLS requires a retry with the same bytes at the same address.
long parley_write(void *stream, const void *bytes, size_t count);
long parley_read(void *stream, void *bytes, size_t count);

// Until parley_forget_signals, each SIGTERM and SIGINT writes its number to `descriptor`, as one
// byte. A handler that the program has set is still called, and an ignored SIGINT stays ignored.
void parley_report_signals(int descriptor);
void parley_forget_signals(void);
