/* Metrics of the operating system process, under the standard names of the Prometheus client libraries. */
#include "gateway/routes/metrics/metrics.h"

#include <stdatomic.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/util/os/os_clock.h"
#include "base/util/os/os_usage.h"

static void metrics_put_process(FILE *to, const char *name, const char *help, const char *type, double value)
{
    fprintf(to, "# HELP process_%s %s\n# TYPE process_%s %s\nprocess_%s %.15g\n", name, help, name, type, name, value);
}

/* Converts the clock ticks between boot and the start to Unix time in seconds. The first result is kept, because alerts
 * take any change for a restart. */
static double metrics_start(double ticks)
{
    static _Atomic uint64_t boot_ns; /* relaxed, since it orders nothing */
    (void)atomic_compare_exchange_strong_explicit(&boot_ns, &(uint64_t){0},
                                                  os_clock_ns(CLOCK_REALTIME) - os_clock_ns(CLOCK_BOOTTIME),
                                                  memory_order_relaxed, memory_order_relaxed);
    return (double)atomic_load_explicit(&boot_ns, memory_order_relaxed) / 1e9 + ticks / (double)sysconf(_SC_CLK_TCK);
}

void metrics_write_process(FILE *to)
{
    const struct os_memory memory = os_memory_read();
    struct rusage usage;
    struct rlimit files;
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        metrics_put_process(to, "cpu_seconds_total", "User and system CPU time.", "counter",
                            (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                                (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6);
    metrics_put_process(to, "resident_memory_bytes", "Resident memory.", "gauge", (double)memory.resident_bytes);
    metrics_put_number(to, "memory_limit_bytes", "Memory limit of the control group, or memory of the machine.",
                       os_memory_limit());
    metrics_put_process(to, "virtual_memory_bytes", "Address space in use.", "gauge", (double)memory.mapped_bytes);
    metrics_put_process(to, "open_fds", "Open files and sockets.", "gauge", (double)os_open_files());
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        metrics_put_process(to, "max_fds", "Maximum number of open descriptors.", "gauge", (double)files.rlim_cur);
    metrics_put_process(to, "start_time_seconds", "Unix time at which the program started.", "gauge",
                        metrics_start((double)os_start_ticks()));
}
