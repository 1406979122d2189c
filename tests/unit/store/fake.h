/* In-memory store engine for tests. It checks versions like a real engine, and can delay or fail commits, lose
 * acknowledgements, and simulate writes by another node. */
#ifndef TESTS_UNIT_STORE_FAKE_H
#define TESTS_UNIT_STORE_FAKE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "store/store.h"

struct fake_state;

/* The numbers are the test's to set and to read, by fake_set and fake_read while the store is open. */
struct fake {
    uint32_t fail;       /* so many commits fail from now on, UINT32_MAX: all, and nothing of them is saved */
    uint32_t lose;       /* likewise, and all of them is saved */
    uint32_t load_fails; /* so many loads fail */
    bool hold;           /* commits wait before they begin */
    bool dead;           /* its node was killed: nothing more arrives */
    uint32_t marks;      /* so many of a process are loaded with it; 0: all */
    struct fake *at;     /* whose states it has, set before it is opened; NULL: its own */

    /* For a test that simulates. Its own code does not run while a commit waits, so both faults end by themselves. */
    uint64_t away_until_ns; /* until this time of clock_now_ns, every commit, load and list fails */
    bool dates_posts;       /* a post is saved under the wall clock's time, as by older versions */
    uint32_t late;          /* so many commits call `meanwhile` between their effect and their confirmation */
    void (*meanwhile)(struct fake *f); /* runs without the lock, and may wait */

    uint32_t begun;   /* commits, also those that wait or fail */
    uint32_t commits; /* those that were confirmed */
    uint32_t largest; /* so many saves were in one */
    uint32_t loads, finds;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct fake_state *states;
    struct fake_state *before; /* the one before the state that was looked for last, or NULL */
    bool landed;               /* the list that is being repeated was saved */
};

/* Opens a store whose engine is f; shared: as that of a database. Its states stay in f when it is closed, and the next
 * one finds them. */
void fake_init(struct fake *f);
struct store *fake_open(struct fake *f, bool shared);
void fake_fini(struct fake *f);

/* Sets one of the numbers. */
void fake_set(struct fake *f, uint32_t *number, uint32_t to);
void fake_hold(struct fake *f, bool hold);

/* Waits until a number of the store is at least so high. */
void fake_await(struct fake *f, const uint32_t *number, uint32_t least);

/* What the store has of a process: its state as text, "" if there is none. It stays valid until the next save of it. */
const char *fake_state(struct fake *f, const struct store_id *of, struct store_version *version);

/* How many rows of a part are due by this time. */
uint32_t fake_count_due(struct fake *f, enum store_part part, uint64_t until_ms);

/* Another node has saved it; data NULL: it has forgotten it. */
void fake_write(struct fake *f, const struct store_id *of, struct store_version version, mesh_bytes state);

#endif
