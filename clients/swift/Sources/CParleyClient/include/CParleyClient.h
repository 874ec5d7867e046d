// The parts of the client that Swift cannot express: libcurl's variadic functions, and a signal
// handler.
#pragma once

#include <stddef.h>

enum { PARLEY_AGAIN = -1, PARLEY_BROKEN = -2, PARLEY_CAUSE_SIZE = 256 };

// Connects, with TLS if the URL begins with https, and sends no request. Blocks. Returns NULL and
// fills `cause` if it fails. `authority` is a file of certificates, or NULL for the system's.
void *parley_connect(const char *url, const char *authority, long milliseconds, char *cause);
int parley_socket(void *stream);
void parley_close(void *stream);

// These never block. They return a number of bytes, PARLEY_AGAIN or PARLEY_BROKEN. After
// PARLEY_AGAIN, TLS needs the same bytes at the same address again.
long parley_write(void *stream, const void *bytes, size_t count);
long parley_read(void *stream, void *bytes, size_t count);

// Until parley_forget_sigterm, each SIGTERM writes a byte to `descriptor`. A handler that the
// program has set is still called.
void parley_report_sigterm(int descriptor);
void parley_forget_sigterm(void);
