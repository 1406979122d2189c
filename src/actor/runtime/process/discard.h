/* Counts the states and accepted messages that are discarded, so that no loss goes unnoticed.
 *
 * Every discard is counted by its kind and its cause. discard.def says which causes are *losses*, and which of those
 * fail a drain or a stop in progress. All functions but discards_report are thread-safe, and w is the running worker or
 * NULL. Those that log must be called without a lock. */
#ifndef ACTOR_RUNTIME_PROCESS_DISCARD_H
#define ACTOR_RUNTIME_PROCESS_DISCARD_H

#include <stdatomic.h>

#include <mesh/stats.h>

#include "base/util/log/log.h"

struct runtime;
struct worker;

enum discard_kind { DISCARD_STATE, DISCARD_CAST, DISCARD_INFO, DISCARD_REPLY, DISCARD_KINDS };

enum discard_cause {
#define DISCARD(cause, name, kinds, weight) DISCARD_##cause,
#include "actor/runtime/process/discard.def"
    DISCARD_CAUSES
};

/* The counts of losses at the start of a drain or a stop, from which its own losses are computed. */
struct discard_account {
    _Atomic uint64_t before[DISCARD_KINDS];
};

enum { DISCARD_STRIPES = 8 }; /* copies of each counter, so that workers rarely write the same one */

struct discards {
    _Alignas(64) _Atomic uint64_t count[DISCARD_STRIPES][DISCARD_KINDS][DISCARD_CAUSES];
    struct discard_account drain, stop;
    atomic_bool has_stop; /* a stop has begun, and `stop` is valid */
    struct log_limit log_casts[DISCARD_CAUSES], log_states;

    /* A message was lost since the last report. It is set after the count, and cleared before the counts are read, all
     * sequentially consistent. So a report sees the count, or leaves this set. */
    atomic_bool is_unreported;
    uint64_t reported[DISCARD_KINDS][DISCARD_CAUSES], next_report_ns; /* used only by discards_report */
};

void discards_init(struct discards *discards);

/* Returns the discard cause for a message that was accepted, and then fails with this error. */
enum discard_cause discard_cause_of(int error);

/* Counts a discard. discards_report logs a lost message later, but the caller must log a lost state. */
void discard(struct runtime *rt, const struct worker *w, enum discard_kind kind, enum discard_cause cause);

/* Counts a discarded state, and logs it with its key. */
void discard_state(struct runtime *rt, enum discard_cause cause, const mesh_store_key *key);

/* Counts a discarded cast or info, also as `dropped` in the statistics of its class. */
void discard_message(struct runtime *rt, struct worker *w, uint32_t class_index, enum discard_kind kind,
                     enum discard_cause cause);

/* Logs a discarded cast to an id, without counting it. */
void discard_log_cast(struct runtime *rt, enum discard_cause cause, mesh_bytes capability, mesh_bytes module,
                      int error);

/* Logs the messages that were lost since the last report, unless that was less than a second ago. If now_ns is
 * UINT64_MAX, it logs them at once. One thread at a time calls it. */
void discards_report(struct runtime *rt, uint64_t now_ns);

/* discard_open_account records the current counts. discard_losses returns the losses of a kind since then that fail a
 * drain or a stop. */
void discard_open_account(struct runtime *rt, struct discard_account *account);
uint64_t discard_losses(const struct runtime *rt, const struct discard_account *account, enum discard_kind kind);

/* Implements mesh_discard_read. Returns false if index is beyond the last combination of kind and cause. */
bool discard_read(const struct runtime *rt, size_t index, mesh_discard *out);

#endif
