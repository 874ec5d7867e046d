#include "trap.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const int traps[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT};
// The earlier handlers, such as the one with which the Swift runtime prints a backtrace.
static struct sigaction previous[NSIG];
static _Thread_local const char *volatile current_note;
static _Thread_local void *own_stack;

static void on_trap(int number, siginfo_t *info, void *context) {
    (void)context;
    if (current_note) (void)!write(STDERR_FILENO, current_note, strlen(current_note));
    current_note = NULL;
    sigaction(number, &previous[number], NULL);
    // A faulting instruction is repeated on return. Other signals must be sent again.
    if (info->si_code <= 0 || number == SIGTRAP || number == SIGABRT) raise(number);
}

static void install(void) {
    struct sigaction action = {.sa_flags = SA_SIGINFO | SA_ONSTACK};
    action.sa_sigaction = on_trap;
    for (size_t i = 0; i < sizeof traps / sizeof *traps; i++) {
        sigaction(traps[i], &action, &previous[traps[i]]);
    }
}

void trap_note_begin(const char *note) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install);
    current_note = note;
    // After a stack overflow, the handler needs a stack of its own.
    stack_t stack;
    if (sigaltstack(NULL, &stack) != 0 || !(stack.ss_flags & SS_DISABLE)) return;
    size_t size = 256 << 10;
    own_stack = malloc(size);
    if (own_stack) sigaltstack(&(stack_t){.ss_sp = own_stack, .ss_size = size}, NULL);
}

void trap_note_end(void) {
    current_note = NULL;
    if (!own_stack) return;
    // macOS checks the size even when it disables a stack.
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE, .ss_size = MINSIGSTKSZ}, NULL);
    free(own_stack);
    own_stack = NULL;
}
