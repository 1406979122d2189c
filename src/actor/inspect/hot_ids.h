/* Report of the ids that have handled the most messages, and of those with the slowest handlers, in the last
 * HANDLER_SAMPLES_WINDOW_NS. The figures are estimated from the workers' samples
 * (actor/runtime/metrics/handler_samples.h). */
#ifndef ACTOR_INSPECT_HOT_IDS_H
#define ACTOR_INSPECT_HOT_IDS_H

#include <mesh/node.h>

#include "actor/runtime/metrics/handler_samples.h"

struct runtime;

enum { HOT_IDS_MAX = 16 };

struct hot_id {
    struct handler_sample newest;
    uint64_t messages;
    uint64_t mean_ns, max_ns; /* the mean and the longest duration of the id's handlers, including their waits */
};

struct hot_id_list {
    size_t count;
    struct hot_id at[HOT_IDS_MAX]; /* highest first */
};

struct hot_ids {
    uint64_t messages; /* the messages of all ids together */
    /* The ids with the most messages. It omits those that have under a thousandth of the messages, or too few samples
     * to tell. */
    struct hot_id_list most_called;
    /* The ids with the highest mean duration. It omits those whose only sample is under 100 ms, which a pause
     * of the thread can explain. */
    struct hot_id_list slowest;
};

/* Computes the report from samples, which it reorders. Pure. */
void hot_ids_rank(struct handler_sample *samples, size_t count, struct hot_ids *hot);

/* Computes the report of a node. Thread-safe; it sorts up to HANDLER_SAMPLES_MAX samples per worker, so call it outside
 * the workers. Errors: MESH_ENOMEM. */
int hot_ids_read(struct runtime *rt, struct hot_ids *hot);

/* Returns the id, which points into *hot or space. If it is longer than a sample holds and its process has ended, only
 * the beginning is known: the result is then shorter than hot->newest.id_len. Thread-safe. */
mesh_bytes hot_id_text(struct runtime *rt, const struct hot_id *hot, char space[MESH_ID_MAX]);

#endif
