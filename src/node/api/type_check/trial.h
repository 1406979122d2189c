/* Runs a build's code for `mesh check`: describes its modules, and tries its decoders on saved data.
 *
 * The build is loaded only in child processes (canary.h). So two builds share no symbol, a decoder has no
 * descriptor of the store, and one that crashes or hangs is a finding. Not thread-safe; the functions block. */
#ifndef NODE_API_TYPE_CHECK_TRIAL_H
#define NODE_API_TYPE_CHECK_TRIAL_H

#include "actor/loader/module_file.h"
#include "base/schema/schema.h"

enum { TRIAL_EXAMPLES = 3, TRIAL_TALLIES = 1024, TRIAL_PATH_SIZE = 272, TRIAL_DESCRIPTION_BYTES = 16 << 20 };

enum trial_outcome {
    TRIAL_READ,
    TRIAL_DROPPED,
    TRIAL_NO_DECODER,
    TRIAL_SKIPPED, /* not tried, because the decoder has crashed on an earlier value */
    TRIAL_UNLISTED,
    TRIAL_NO_MODULE,
    TRIAL_UNKNOWN_FIELD, /* counted in addition to the value's other outcome */
    TRIAL_UNSTABLE,      /* a conversion would change or refuse its own result; also counted in addition */
    TRIAL_REFUSED,
    TRIAL_CRASHED,
    TRIAL_OUTCOMES
};

/* The saved values of one part that had one outcome. Beyond TRIAL_TALLIES, the module and the path are "*". */
struct trial_tally {
    char module[MESH_NAME_SIZE], path[TRIAL_PATH_SIZE];
    enum trial_outcome outcome;
    mesh_reason detail;                  /* the first value's problem, or the unknown field */
    uint64_t count, last;                /* the number of values, and the `number` of the last one */
    uint64_t before_last;                /* the count without the last value */
    mesh_bytes examples[TRIAL_EXAMPLES]; /* the beginnings of ids, in `space`; or empty */
    char space[TRIAL_EXAMPLES][80];
};

/* The memory that the child processes share with the parent, and write their results to. */
struct trial_shared {
    size_t next; /* offset in the batch of the value to try */
    bool is_loaded, has_crashed;
    size_t tally_count, description_len;
    struct trial_tally tallies[TRIAL_TALLIES + TRIAL_OUTCOMES];
    uint8_t description[TRIAL_DESCRIPTION_BYTES];
};

struct trial {
    const char *path;
    struct module_file file;
    struct trial_shared *shared;
    mesh_term modules; /* a list of {Name, Saves, MayHaveUnlistedTables, Schema} */
    mesh_buf batch;
};

/* A state, a row, or a message for `module`, which the process `id` has saved. */
struct trial_value {
    uint64_t number; /* identifies the value; unique, and not 0 */
    struct schema_id part;
    mesh_bytes module, id, key, bytes;
};

/* Opens a zeroed trial and sets its `modules`. Errors: MESH_EPLUGIN, MESH_ESYSTEM. Always call trial_close. */
int trial_open(struct trial *t, const char *path, mesh_reason *why);
void trial_close(struct trial *t);

/* Queues a copy of a value. The tallies include it after trial_flush. Errors: those of trial_open, and MESH_ENOMEM. */
int trial_add(struct trial *t, const struct trial_value *value, mesh_reason *why);
int trial_flush(struct trial *t, mesh_reason *why);

#endif
