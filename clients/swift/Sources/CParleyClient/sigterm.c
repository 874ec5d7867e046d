#include "CParleyClient.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

static struct sigaction earlier;
static volatile sig_atomic_t listener = -1;

static void on_sigterm(int number, siginfo_t *info, void *context) {
    int saved = errno;
    // The write fails only if the pipe is full, and then the news is there already.
    ssize_t written = write(listener, "", 1);
    (void)written;
    errno = saved;
    if (earlier.sa_handler == SIG_DFL || earlier.sa_handler == SIG_IGN) return;
    if (earlier.sa_flags & SA_SIGINFO) {
        earlier.sa_sigaction(number, info, context);
    } else {
        earlier.sa_handler(number);
    }
}

void parley_report_sigterm(int descriptor) {
    listener = descriptor;
    struct sigaction ours = {.sa_sigaction = on_sigterm, .sa_flags = SA_SIGINFO | SA_RESTART};
    struct sigaction present;
    sigaction(SIGTERM, NULL, &present);
    if (present.sa_sigaction == on_sigterm) return;
    earlier = present;
    sigaction(SIGTERM, &ours, NULL);
}

void parley_forget_sigterm(void) {
    struct sigaction present;
    sigaction(SIGTERM, NULL, &present);
    // A handler that the program has set meanwhile stays.
    if (present.sa_sigaction == on_sigterm) sigaction(SIGTERM, &earlier, NULL);
}
