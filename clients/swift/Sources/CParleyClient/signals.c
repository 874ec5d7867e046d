#include "CParleyClient.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

static struct sigaction earlier_sigterm, earlier_sigint;
static volatile sig_atomic_t listener = -1;

static struct sigaction *earlier_action(int number) {
    return number == SIGINT ? &earlier_sigint : &earlier_sigterm;
}

static void on_signal(int number, siginfo_t *info, void *context) {
    int saved = errno;
    unsigned char byte = (unsigned char)number;
    // The write fails only if the pipe is full, and then a wakeup is already pending.
    ssize_t written = write(listener, &byte, 1);
    (void)written;
    errno = saved;
    const struct sigaction *earlier = earlier_action(number);
    if (earlier->sa_handler == SIG_DFL || earlier->sa_handler == SIG_IGN) return;
    if (earlier->sa_flags & SA_SIGINFO) {
        earlier->sa_sigaction(number, info, context);
    } else {
        earlier->sa_handler(number);
    }
}

static void report(int number) {
    struct sigaction ours = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    struct sigaction present;
    sigaction(number, NULL, &present);
    if (present.sa_sigaction == on_signal) return;
    // A shell makes background jobs ignore SIGINT, so that Ctrl-C does not reach them.
    if (number == SIGINT && present.sa_handler == SIG_IGN) return;
    *earlier_action(number) = present;
    sigaction(number, &ours, NULL);
}

static void forget(int number) {
    struct sigaction present;
    sigaction(number, NULL, &present);
    // Keep a handler that the program has installed in the meantime.
    if (present.sa_sigaction == on_signal) sigaction(number, earlier_action(number), NULL);
}

void parley_report_signals(int descriptor) {
    listener = descriptor;
    report(SIGTERM);
    report(SIGINT);
}

void parley_forget_signals(void) {
    forget(SIGTERM);
    forget(SIGINT);
}
