/* Percentiles of the difference between two histograms. */
#include "cli/client/latency.h"

#include <stdbool.h>
#include <stddef.h>

enum { TIMES_MAX = 256 }; /* maximum number of buckets; the rest is ignored */

struct latency_times {
    uint64_t ns[TIMES_MAX], count[TIMES_MAX];
    size_t len;
};

/* Stops at the first malformed bucket. */
static void latency_read_times(mesh_term list, struct latency_times *t)
{
    mesh_reader r = mesh_reader_of(list);
    uint32_t left, arity;
    t->len = 0;
    if (list.len == 0 || mesh_read_list(&r, &left) != MESH_OK)
        return;
    while (left-- > 0 && t->len < TIMES_MAX && mesh_read_tuple(&r, &arity) == MESH_OK && arity == 2 &&
           mesh_read_uint(&r, &t->ns[t->len]) == MESH_OK && mesh_read_uint(&r, &t->count[t->len]) == MESH_OK)
        t->len++;
}

static uint64_t latency_count_of(const struct latency_times *t, uint64_t ns)
{
    for (size_t i = 0; i < t->len; i++)
        if (t->ns[i] == ns)
            return t->count[i];
    return 0;
}

uint64_t latency_between(mesh_term before, mesh_term now, unsigned percent)
{
    struct latency_times then, t;
    uint64_t sum = 0, below = 0;
    latency_read_times(before, &then);
    latency_read_times(now, &t);
    for (size_t i = 0; i < t.len; i++) {
        uint64_t was = latency_count_of(&then, t.ns[i]);
        t.count[i] = t.count[i] > was ? t.count[i] - was : 0;
        sum += t.count[i];
    }
    for (size_t i = 0; i < t.len; i++) {
        below += t.count[i];
        if (below > 0 && (double)below >= (double)sum * percent / 100)
            return t.ns[i];
    }
    return LATENCY_NONE;
}
