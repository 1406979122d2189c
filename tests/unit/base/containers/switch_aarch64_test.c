/* Tests the stack switch under Branch Target Identification, where a wrong jump raises SIGILL. It is enforced only if
 * all objects of a program support it, so this one links no library. */
#include "base/containers/switch_aarch64.h"

#include <sys/syscall.h>

enum { SWITCHES = 2 }; /* the first switch enters a function, and the second resumes it */

static struct switch_point thread, coroutine;
static _Alignas(16) char stack[8192];
static int arrivals;

static void run_coroutine(void *from, void *to)
{
    for (;;) {
        arrivals++;
        switch_stack(to, from, thread.pc);
    }
}

static void exit_with(long status)
{
    register long argument __asm__("x0") = status;
    register long number __asm__("x8") = SYS_exit;
    __asm__ volatile("svc #0" : : "r"(argument), "r"(number));
}

int main(void)
{
    switch_init(&coroutine, stack + sizeof stack, run_coroutine);
    for (int i = 0; i < SWITCHES; i++)
        switch_stack(&thread, &coroutine, coroutine.pc);
    exit_with(arrivals != SWITCHES);
}
