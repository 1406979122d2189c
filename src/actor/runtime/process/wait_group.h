/* Wait group: counts the processes that were asked to end, until each has ended or refused.
 *
 * The group is reference-counted. Its creator has one reference, and each pending item has one. Thread-safe. */
#ifndef ACTOR_RUNTIME_PROCESS_WAIT_GROUP_H
#define ACTOR_RUNTIME_PROCESS_WAIT_GROUP_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct wait_group {
    void (*on_empty)(void *context); /* called without the lock when `pending` reaches 0; may be NULL. Constant */
    void *context;                   /* the argument of on_empty; constant */
    pthread_mutex_t lock;            /* guards the rest */
    pthread_cond_t emptied;
    uint64_t pending; /* processes that have neither ended nor refused yet, plus unfinished scans */
    uint64_t settled; /* items that are no longer pending */
    uint64_t ending;  /* processes that have begun to end */
    uint64_t ended;
    uint64_t scans; /* scans of shards that have not visited every process yet */
    uint32_t refs;
};

struct wait_group *wait_group_create(void);
void wait_group_unref(struct wait_group *g);

/* Adds a pending item. This and the next three functions do nothing if g is NULL. */
void wait_group_add(struct wait_group *g);

/* Counts a scan that begins (change is 1) or ends (-1). The caller also counts the scan as a pending item. */
void wait_group_count_scan(struct wait_group *g, int change);

/* Counts a process that has begun to end (change is 1), or that stays after all (-1). wait_group_done must follow. */
void wait_group_count_ending(struct wait_group *g, int change);

/* Removes a pending item. Pass true for `ended` if the item is a process that has ended, rather than refused to. */
void wait_group_done(struct wait_group *g, bool ended);

struct wait_group_counts {
    uint64_t pending, settled, ending, ended;
};

struct wait_group_counts wait_group_read(struct wait_group *g);

/* Waits until nothing is pending. Returns false if timeout_ms pass in which no item finishes. */
bool wait_group_wait(struct wait_group *g, uint32_t timeout_ms);

/* After wait_group_wait has timed out: whether a scan or an ending process caused that, and not a slow handler. */
bool wait_group_is_stuck(struct wait_group *g);

#endif
