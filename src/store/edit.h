/* Edits of stored rows by a writer that has no copy of them: load, change, save, and repeat after a conflict. */
#ifndef STORE_EDIT_H
#define STORE_EDIT_H

#include "base/util/retry_policy.h"
#include "store/reads.h"

enum { STORE_EDIT_TRIES = 64 };

/* The data that one try of an edit has loaded. */
struct store_try {
    struct store *store;
    struct store_row *rows; /* the loaded rows of the edit's parts */
    uint32_t count;
    bool has_state;
    /* A save without rows, for `change` to complete. It names the process, expects the loaded version, and has the next
     * version. */
    struct store_save save;
    uint64_t until_ns; /* the deadline of the edit */
};

/* Computes a change from the loaded rows. If there is one, it saves it, and waits for the save in the way that suits
 * its thread. Returns the outcome. */
typedef int (*store_change_fn)(void *context, const struct store_try *loaded);

struct store_edit_plan {
    struct store_id of;
    uint32_t parts; /* a bit for each enum store_part whose rows `change` needs */
    /* Loads the process like store_read_now, which is the default. */
    int (*load)(struct store *store, struct store_read *read);
    store_change_fn change;
    void *context;
    uint32_t tries;    /* the most tries; 0 means STORE_EDIT_TRIES */
    uint64_t until_ns; /* No further try begins after this time of clock_now_ns. With 0, only `tries` applies. */
    struct retry_policy pause; /* the pause between two tries, which blocks the thread; zeroed for none */
};

/* Runs an edit. Returns MESH_ENOMEM, or the result of the last `load` or `change`. MESH_ENOTSAVED means that every try
 * has met a conflict. */
int store_edit(struct store *store, const struct store_edit_plan *edit);

/* A save that its caller waits for, and may abandon. It is a copy, so that it can outlive the caller's data. */
struct awaited_save;

/* Copies a save with its names and rows; `done` is ignored. Returns NULL if out of memory. Otherwise
 * call the next two functions once each. */
struct awaited_save *awaited_save_create(struct store *store, const struct store_save *save);

/* Enqueues the save. If `is_watched`, a stall of the store ends the wait too. on_end, unless NULL, is called once on
 * any thread, when awaited_save_wait no longer blocks. */
void awaited_save_submit(struct awaited_save *s, bool is_watched, void (*on_end)(void *context), void *context);

/* Returns the outcome of the save, and releases s. MESH_ETIMEOUT means that until_ns has passed, or the store is
 * stalled. The save may then still be committed. */
int awaited_save_wait(struct awaited_save *s, uint64_t until_ns);

#endif
