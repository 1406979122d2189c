/* System utilities for the benchmarks: clocks, memory use, the number of cores, and result output. */
#include <errno.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bench.h"

void bench_report_as(const char *who, const char *name, double value, const char *unit)
{
    printf("{\"bench\":\"%s\",\"who\":\"%s\",\"value\":%.9g,\"unit\":\"%s\"}\n", name, who, value, unit);
    fflush(stdout);
}

void bench_report(const char *name, double value, const char *unit)
{
    bench_report_as("mesh", name, value, unit);
}

_Noreturn void bench_die(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("mesh_bench: ", stderr);
    vfprintf(stderr, format, args);
    fputs("\n", stderr);
    va_end(args);
    /* Not exit: other threads of the node still run. */
    _exit(1);
}

_Noreturn void bench_skip(const char *reason)
{
    fprintf(stderr, "%s\n", reason);
    _exit(77);
}

void bench_must(int error, const char *doing)
{
    if (error != MESH_OK)
        bench_die("%s: %s", doing, mesh_strerror(error));
}

uint64_t bench_now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

void bench_sleep_until_ns(uint64_t when_ns)
{
    struct timespec t = {(time_t)(when_ns / 1000000000u), (long)(when_ns % 1000000000u)};
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL) == EINTR)
        ;
}

void bench_sleep_ms(uint32_t ms)
{
    bench_sleep_until_ns(bench_now_ns() + ms * 1000000ull);
}

/* Returns the number after a label in a file of /proc. */
static uint64_t read_labelled(const char *path, const char *label)
{
    char line[256];
    uint64_t number = 0;
    FILE *file = fopen(path, "r");
    if (file == NULL)
        bench_die("cannot read %s: %s", path, strerror(errno));
    while (fgets(line, sizeof line, file) != NULL)
        if (strncmp(line, label, strlen(label)) == 0)
            number = strtoull(line + strlen(label), NULL, 10);
    fclose(file);
    return number;
}

uint64_t bench_resident_bytes(void)
{
    return read_labelled("/proc/self/status", "VmRSS:") * 1024;
}

uint64_t bench_peak_bytes(void)
{
    return read_labelled("/proc/self/status", "VmHWM:") * 1024;
}

uint64_t bench_written_bytes(void)
{
    return read_labelled("/proc/self/io", "wchar:");
}

uint64_t bench_threads(void)
{
    return read_labelled("/proc/self/status", "Threads:");
}

void *bench_calloc(size_t count, size_t size)
{
    void *memory = calloc(count, size);
    if (memory == NULL)
        bench_die("no memory for %zu items of %zu bytes", count, size);
    return memory;
}

uint64_t bench_cpu_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

unsigned bench_usable_cores(void)
{
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof set, &set) != 0)
        return 1;
    return (unsigned)CPU_COUNT(&set);
}

void bench_use_cores(unsigned count)
{
    cpu_set_t set;
    if (bench_usable_cores() < count)
        bench_skip("this machine has too few cores");
    if (sched_getaffinity(0, sizeof set, &set) != 0)
        bench_die("cannot read the usable cores: %s", strerror(errno));
    for (size_t core = CPU_SETSIZE - 1; (unsigned)CPU_COUNT(&set) > count; core--)
        CPU_CLR(core, &set);
    if (sched_setaffinity(0, sizeof set, &set) != 0)
        bench_die("cannot choose cores: %s", strerror(errno));
}

static int by_value(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

uint64_t bench_percentile(uint64_t *samples, size_t count, double share)
{
    qsort(samples, count, sizeof samples[0], by_value);
    size_t at = (size_t)(share * (double)count);
    return samples[at < count ? at : count - 1];
}
