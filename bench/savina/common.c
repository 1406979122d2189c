/* Measures a Savina workload, and does its arithmetic. The main thread sleeps until the actors have reported. */
#include "common.h"

#include <errno.h>
#include <math.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { LIMIT_S = 120 };

int64_t savina_n;

const char *const savina_products[PRODUCTS] = {"green tea", "jam",    "rye bread",      "olive oil",
                                               "rice",      "lemons", "dark chocolate", "coffee beans"};
char savina_keys[ROUTER_KEYS][sizeof "device/eu-west/60"];
uint8_t savina_body[ROUTER_BODY_BYTES];

static _Atomic int64_t reports_left = 1, result;
static sem_t reported;

/* ---- Measuring ---- */

const char *savina_parse(int argc, char **argv)
{
    char *end = NULL;
    if (argc == 3)
        savina_n = strtoll(argv[2], &end, 10);
    if (end == NULL || *end != '\0' || savina_n < 1) {
        fprintf(stderr, "usage: %s WORKLOAD N\nbench/README.md lists the workloads. N is at least 1.\n", argv[0]);
        exit(2);
    }
    for (unsigned i = 0; i < ROUTER_KEYS; i++)
        snprintf(savina_keys[i], sizeof savina_keys[i], "device/eu-west/%u", i);
    for (unsigned i = 0; i < ROUTER_BODY_BYTES; i++)
        savina_body[i] = (uint8_t)(i % 251);
    return argv[1];
}

void savina_die(const char *problem)
{
    fprintf(stderr, "%s\n", problem);
    _Exit(1);
}

void savina_expect(int64_t reports)
{
    atomic_store(&reports_left, reports);
}

void savina_report(int64_t value)
{
    atomic_fetch_add(&result, value);
    if (atomic_fetch_sub(&reports_left, 1) == 1)
        sem_post(&reported);
}

static double now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

/* Unlike getrusage, this omits the memory of the program that started this one. */
static long peak_bytes(void)
{
    static const char label[] = "VmHWM:";
    long kib = 0;
    FILE *status = fopen("/proc/self/status", "r");
    if (status == NULL)
        savina_die("cannot read /proc/self/status");
    for (char line[256]; fgets(line, sizeof line, status) != NULL;)
        if (strncmp(line, label, strlen(label)) == 0)
            kib = strtol(line + strlen(label), NULL, 10);
    fclose(status);
    return kib * 1024;
}

void savina_measure(void (*start)(void))
{
    const struct timespec deadline = {.tv_sec = time(NULL) + LIMIT_S};
    sem_init(&reported, 0, 0);
    const double from_ms = now_ms();
    start();
    while (sem_timedwait(&reported, &deadline) != 0)
        if (errno != EINTR)
            savina_die("the actors have not reported in time");
    const double took_ms = now_ms() - from_ms;
    printf("%lld %.3f %ld\n", (long long)atomic_load(&result), took_ms, peak_bytes());
    _Exit(fflush(stdout) == 0 ? 0 : 1); /* stopping the runtime is not part of a workload */
}

/* ---- Arithmetic ---- */

void savina_sine(void)
{
    static const volatile double angle = 37.2; /* volatile, so that the compiler cannot compute the sine */
    if (sin(angle) >= 0)
        savina_die("the sine is wrong");
}

struct savina_transfer savina_draw_transfer(int64_t *seed)
{
    struct savina_transfer transfer;
    transfer.from = savina_random(seed) % (BANK_ACCOUNTS * 4 / 5);
    transfer.to = transfer.from + 1 + savina_random(seed) % (BANK_ACCOUNTS - 1 - transfer.from);
    transfer.amount = savina_random(seed) % 1000;
    return transfer;
}

struct savina_access savina_draw_access(int64_t client, int64_t *seed)
{
    const int64_t drawn = savina_random(seed);
    return (struct savina_access){client * DICTIONARY_KEYS_EACH + drawn / 10 % DICTIONARY_KEYS_EACH, drawn % 10 == 0};
}

int64_t savina_archive_of(const char *key)
{
    const size_t len = strlen(key);
    return (key[len - 2] * 10 + key[len - 1]) % ROUTER_ARCHIVES;
}

void savina_fill_block(double samples[FILTER_SAMPLES], int64_t number)
{
    const int first = (int)(number % 7);
    for (int i = 0; i < FILTER_SAMPLES; i++)
        samples[i] = first + i;
}

void savina_filter(double samples[FILTER_SAMPLES], int64_t channel, double *previous)
{
    const double weight = (double)(channel + 1) / 8, last = samples[FILTER_SAMPLES - 1];
    for (int i = FILTER_SAMPLES - 1; i > 0; i--)
        samples[i] = samples[i] / 2 + samples[i - 1] * weight;
    samples[0] = samples[0] / 2 + *previous * weight;
    *previous = last;
}

bool savina_has_factor(const uint32_t *primes, size_t count, uint32_t number)
{
    for (size_t i = 0; i < count; i++)
        if (number % primes[i] == 0)
            return true;
    return false;
}

bool savina_is_safe(const uint8_t *columns, size_t rows, uint8_t column)
{
    for (size_t row = 0; row < rows; row++) {
        const size_t apart = (size_t)abs(columns[row] - column);
        if (apart == 0 || apart == rows - row)
            return false;
    }
    return true;
}

int64_t savina_count_solutions(uint8_t columns[QUEENS_MAX_ROWS], size_t rows)
{
    const uint8_t size = (uint8_t)savina_n;
    int64_t solutions = 0;
    if (rows == size)
        return 1;
    for (uint8_t column = 0; column < size; column++) {
        if (savina_is_safe(columns, rows, column)) {
            columns[rows] = column;
            solutions += savina_count_solutions(columns, rows + 1);
        }
    }
    return solutions;
}
