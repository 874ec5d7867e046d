// What Debian 12's static libraries expect from glibc, and version 2.28 does not have.
#include <stdlib.h>
#include <unistd.h>

// If this is set, libstdc++ skips atomic operations.
char __libc_single_threaded = 0;

// Expat salts its hash tables with this.
void arc4random_buf(void *buffer, size_t size) {
    const size_t limit = 256;  // of one call of getentropy
    for (size_t done = 0; done < size; done += limit) {
        if (getentropy((char *)buffer + done, size - done < limit ? size - done : limit)) abort();
    }
}
