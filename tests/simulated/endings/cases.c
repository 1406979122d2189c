/* Names the cases, decides which combinations are possible, and orders them for sampling. */
#include "simulated/endings/endings.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

enum { VALUES_MAX = 256 };

static const char *const value_names[DIMENSIONS][8] = {
    [ENDING] = {"none", "stop", "drain", "removal", "join", "passivation"},
    [LINK] = {"unlinked", "through_link", "with_partner"},
    [NODE] = {"outside", "last", "dead_peer", "peer", "stuck_stop"},
    [PROCESS] = {"snapshots", "awake", "durable", "durable_awake"},
    [STORE] = {"memory", "built_in", "calling"},
    [MOMENT] = {"queued", "inside", "before"},
    [HOLD] = {"brief", "long"},
    [WORK] = {"cast", "backlog", "stream", "endless", "call", "reminder", "exported"},
    [LIMITS] = {"default", "small"},
};

const char *case_value_name(enum dimension dimension, size_t value)
{
    if (dimension == FUNCTION)
        return value < function_count ? functions[value].name : NULL;
    return value_names[dimension][value];
}

void case_name(const struct ending_case *c, char name[CASE_NAME_SIZE])
{
    int len = 0;
    for (enum dimension d = 0; d < DIMENSIONS; d++)
        len +=
            snprintf(name + len, CASE_NAME_SIZE - (size_t)len, "%s%s", d > 0 ? "/" : "", case_value_name(d, c->is[d]));
}

static bool function_is_possible(const struct world *world, const size_t *is)
{
    const unsigned traits = functions[is[FUNCTION]].traits;
    unsigned lacking = world->is_real ? NEEDS_KIT | NEEDS_CLIENT | NEEDS_RELOADS : NEEDS_NETWORK;
    lacking |= is[PROCESS] < DURABLE ? NEEDS_DURABLE : 0;
    lacking |= is[WORK] == REMINDER ? COMMITS : 0;
    lacking |= is[STORE] != BUILT_IN ? NEEDS_STORE : 0;
    lacking |= is[NODE] == OUTSIDE ? NEEDS_CLUSTER | NEEDS_NETWORK : 0;
    lacking |= is[WORK] != ONE_CALL ? NEEDS_CALL : 0;
    lacking |= is[WORK] != REMINDER ? NEEDS_REMINDER : 0;
    /* Among many groups, the report of one deliberate crash would hide the silent loss of another group. */
    lacking |= world->groups > 1 ? CRASHES | STOPS : 0;
    return (traits & lacking) == 0;
}

bool case_is_possible(const struct world *world, const struct ending_case *c)
{
    const size_t *is = c->is;
    if (is[NODE] == OUTSIDE && (is[ENDING] == DRAIN || is[ENDING] == JOIN))
        return false;
    if (is[PROCESS] >= DURABLE ? is[STORE] != BUILT_IN : is[WORK] == REMINDER)
        return false;
    if (is[WORK] == EXPORTED && !(world->is_real && is[NODE] >= PEER))
        return false;
    /* A stream follows its process to another node, whose small mailbox may drop casts whenever a thread is late. */
    if (is[WORK] == STREAM && is[LIMITS] == SMALL_LIMITS && world->is_real)
        return false;
    return (is[NODE] != DEAD_PEER || world->kill != NULL) && function_is_possible(world, is);
}

struct choice {
    size_t count, values[VALUES_MAX];
};

/* Fills `choices` with the values of each dimension that match the pattern. Returns the number of their
 * combinations. */
static uint64_t choose_values(const char *pattern, size_t function, struct choice choices[DIMENSIONS])
{
    uint64_t total = 1;
    for (enum dimension d = 0; d < DIMENSIONS; d++) {
        char part[CASE_NAME_SIZE] = "*";
        const size_t len = strcspn(pattern, "/");
        if (len > 0)
            snprintf(part, sizeof part, "%.*s", (int)len, pattern);
        pattern += len + (pattern[len] == '/');
        choices[d].count = 0;
        for (size_t v = 0; v < VALUES_MAX && case_value_name(d, v) != NULL; v++)
            if (fnmatch(part, case_value_name(d, v), 0) == 0 &&
                (d != FUNCTION || function == SIZE_MAX || v == function))
                choices[d].values[choices[d].count++] = v;
        total *= choices[d].count;
    }
    return total;
}

/* The stride is a prime that exceeds any number of combinations, so the loop reaches each combination exactly once. */
void case_each(const struct world *world, const char *pattern, size_t function, uint64_t seed,
               bool (*visit)(const struct ending_case *c, void *context), void *context)
{
    const uint64_t stride = 2654435761;
    struct choice choices[DIMENSIONS];
    const uint64_t total = choose_values(pattern, function, choices);
    for (uint64_t i = 0; i < total; i++) {
        struct ending_case c;
        uint64_t rest = (seed % total + i) * stride % total;
        for (enum dimension d = 0; d < DIMENSIONS; d++) {
            c.is[d] = choices[d].values[rest % choices[d].count];
            rest /= choices[d].count;
        }
        if (case_is_possible(world, &c) && !visit(&c, context))
            return;
    }
}
