/* Names what keeps a store from working, and probes an idle database, whose outage nothing else would reveal. */
#ifndef STORE_TROUBLE_H
#define STORE_TROUBLE_H

#include <stdbool.h>

#include <mesh/error.h>

struct store;

enum store_condition {
    STORE_UNTROUBLED,
    STORE_UNREACHABLE, /* the last probe or load of the system rows has failed, and so has the last load */
    STORE_FULL,        /* the current commit has failed for lack of space */
    STORE_FAILING,     /* it has failed for another reason */
    STORE_STALLED,     /* a commit or load has not returned */
};

/* Returns the first of these that applies, and fills `why` if there is one. Thread-safe. */
enum store_condition store_read_condition(struct store *store, mesh_reason *why);

/* Loads an absent process. A continuing failure is logged once a minute. Thread-safe and blocking. */
int store_probe(struct store *store);

#endif
