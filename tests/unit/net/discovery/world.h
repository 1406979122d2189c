/* A fixture that stands in for the node that owns discovery strategies. It has a roster whose dials fail at once,
 * counts of those dials, at most one linked node, and seeded randomness. */
#ifndef TESTS_UNIT_DISCOVERY_WORLD_H
#define TESTS_UNIT_DISCOVERY_WORLD_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "net/discovery/roster.h"
#include "support/random.h"

enum { WORLD_NAMES = 8 };

struct world {
    struct roster roster; /* The roster is zeroed until world_open is called. */
    uint64_t random;
    uint64_t now_ms;                /* The time of the last world_run. */
    char connected[256];            /* The name of the only linked node, or "" if there is none. */
    char watched[WORLD_NAMES][256]; /* The names whose dials (`seen`) and removals (`gone`) are counted. */
    unsigned seen[WORLD_NAMES], gone[WORLD_NAMES];
    unsigned all_seen, all_gone, runs; /* The numbers of all dials, all removals, and calls of world_run. */
};

static inline uint64_t world_random(void *context)
{
    return random_next(&((struct world *)context)->random);
}

static inline void world_copy(char out[256], const char *name)
{
    size_t len = strlen(name);
    if (len > 255)
        abort();
    memcpy(out, name, len + 1);
}

/* Makes `name` the only linked node, or ends the link if `name` is NULL. The link counts as one to a BEAM node, so the
 * roster does not remember the name when it ends. */
static inline void world_connect(struct world *w, const char *name)
{
    if (w->connected[0] != '\0')
        roster_link_down(&w->roster, w->connected, 1, ROSTER_END_OTHER, w->now_ms);
    world_copy(w->connected, name != NULL ? name : "");
    if (name != NULL)
        roster_link_up(&w->roster, name, w->now_ms);
}

/* From now on, counts the dials and removals of `name` in seen[place] and gone[place]. */
static inline void world_watch(struct world *w, size_t place, const char *name)
{
    world_copy(w->watched[place], name);
}

static inline void world_on_dial(void *context, const char *name, struct net_dial_options options)
{
    struct world *w = context;
    (void)options;
    w->all_seen++;
    for (int i = 0; i < WORLD_NAMES; i++)
        w->seen[i] += strcmp(w->watched[i], name) == 0;
}

static inline const struct roster_peer *world_find(const struct world *w, const char *name)
{
    for (size_t i = 0; i < w->roster.count; i++)
        if (strcmp(w->roster.peers[i].name, name) == 0)
            return &w->roster.peers[i];
    return NULL;
}

/* Runs the roster, and makes its dials fail. Afterwards the roster has nothing to do until roster.next_ms. */
static inline void world_run(struct world *w, uint64_t now_ms)
{
    struct roster *r = &w->roster;
    w->now_ms = now_ms;
    w->runs++;
    while (r->next_ms <= now_ms) {
        bool was_known[WORLD_NAMES];
        const size_t count = r->count;
        for (int i = 0; i < WORLD_NAMES; i++)
            was_known[i] = w->watched[i][0] != '\0' && world_find(w, w->watched[i]) != NULL;
        roster_run(r, now_ms);
        w->all_gone += (unsigned)(count - r->count);
        for (int i = 0; i < WORLD_NAMES; i++)
            w->gone[i] += was_known[i] && world_find(w, w->watched[i]) == NULL;
        for (size_t i = 0; i < r->count; i++)
            if (r->peers[i].state == ROSTER_DIALLING)
                (void)roster_dial_failed(r, r->peers[i].name, &(struct net_reason){.why = NET_UNKNOWN}, now_ms);
    }
}

/* Resets all counters. */
static inline void world_forget(struct world *w)
{
    memset(w->seen, 0, sizeof w->seen);
    memset(w->gone, 0, sizeof w->gone);
    w->all_seen = w->all_gone = w->runs = 0;
}

/* Returns the world's roster, and creates it on the first call. `node` must outlive it. Free it with roster_fini. */
static inline struct roster *world_open(struct world *w, const char *node)
{
    if (w->roster.source_count == 0)
        roster_init(&w->roster,
                    &(struct roster_options){.own = node, .dial = world_on_dial, .random = world_random, .context = w});
    return &w->roster;
}

#endif
