/* Accounting of discarded states and accepted messages, from which a drain or a stop learns whether it lost any.
 *
 * Every discard is counted by its kind and its cause. It is a *loss*, which fails any drain or stop in progress, unless
 * it is an info or its cause is exempt below. All functions are thread-safe, and w is the running worker or NULL. Those
 * that log must be called without a lock. */
#ifndef ACTOR_RUNTIME_PROCESS_DISCARD_H
#define ACTOR_RUNTIME_PROCESS_DISCARD_H

#include <stdatomic.h>

#include <mesh/stats.h>

#include "base/util/log/log.h"

struct runtime;
struct worker;

enum discard_kind { DISCARD_STATE, DISCARD_CAST, DISCARD_INFO, DISCARD_REPLY, DISCARD_KINDS };

enum discard_cause {
#define DISCARD(cause, name, kinds, is_exempt) DISCARD_##cause,
#include "actor/runtime/process/discard.def"
    DISCARD_CAUSES
};

/* A baseline: the node's losses before its latest drain, or its stop, began. */
struct discard_account {
    _Atomic uint64_t before[DISCARD_KINDS];
};

enum { DISCARD_STRIPES = 8 }; /* so that workers which end many processes do not share a counter */

/* The counts are relaxed. An account is read after the wait for the processes and requests that could add to it. */
struct discards {
    _Alignas(64) _Atomic uint64_t count[DISCARD_STRIPES][DISCARD_KINDS][DISCARD_CAUSES];
    struct discard_account drain, stop;
    atomic_bool has_stop; /* a stop has begun, and `stop` is valid */
    struct log_limit log_casts[DISCARD_CAUSES], log_states;
};

void discards_init(struct discards *discards);

/* Returns the cause for an accepted message that fails with this error. */
enum discard_cause discard_cause_of(int error);

/* Like discard_cause_of, for a message that has not waited on this node: its MESH_EBUSY means a full mailbox. */
static inline enum discard_cause discard_cause_of_refusal(int error)
{
    return error == MESH_EBUSY ? DISCARD_FULL_MAILBOX : discard_cause_of(error);
}

/* Counts a discard without logging it. The caller must log a loss. */
void discard(struct runtime *rt, const struct worker *w, enum discard_kind kind, enum discard_cause cause);

/* Counts a discarded state, and logs it with its key. */
void discard_state(struct runtime *rt, enum discard_cause cause, const mesh_store_key *key);

/* Counts a discarded cast or info, also as `dropped` in the statistics of its class. */
void discard_message(struct runtime *rt, struct worker *w, uint32_t class_index, enum discard_kind kind,
                     enum discard_cause cause);

/* Logs a discarded cast to an id, without counting it. */
void discard_log_cast(struct runtime *rt, enum discard_cause cause, mesh_bytes capability, mesh_bytes module,
                      int error);

/* The first starts an account at the present counts, and the second returns the losses since then. */
void discard_open_account(struct runtime *rt, struct discard_account *account);
uint64_t discard_losses(const struct runtime *rt, const struct discard_account *account, enum discard_kind kind);

/* Implements mesh_discard_read. False: index is past the last pair of a kind and a cause. */
bool discard_read(const struct runtime *rt, size_t index, mesh_discard *out);

#endif
