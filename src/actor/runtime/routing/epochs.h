/* The epoch clock, and the fencing tokens of processes. Thread-safe.
 *
 * An epoch is a hybrid timestamp: milliseconds since 1970 in the upper 48 bits, and a counter below. The wall clock is
 * read once, when the node starts. From then on the epoch clock runs with the monotonic clock, and jumps forward to
 * every later epoch that the node sees in a message or in the store. So a step of the wall clock has no effect, and
 * nodes that have been linked keep the same time during a partition, whichever of their clocks were wrong. */
#ifndef ACTOR_RUNTIME_ROUTING_EPOCHS_H
#define ACTOR_RUNTIME_ROUTING_EPOCHS_H

#include <stdint.h>

struct actor;
struct capability;
struct runtime;

enum { EPOCH_COUNTER_BITS = 16 };

/* Epochs at or above this (the year 4199) are ignored, which keeps the arithmetic within 63 bits. */
#define EPOCH_LIMIT (UINT64_C(1) << 62)

/* Converts a reading of clock_now_ns to the epoch clock, in milliseconds since 1970. */
uint64_t epochs_ms_at(const struct runtime *rt, uint64_t at_ns);

/* Returns an epoch greater than all that were returned or observed before. */
uint64_t epochs_next(struct runtime *rt);

/* Returns the greatest epoch returned or observed, or 0. */
uint64_t epochs_latest(const struct runtime *rt);

/* Advances the clock to an epoch from another node or the store. Returns the jump in milliseconds. */
uint64_t epochs_observe(struct runtime *rt, uint64_t epoch);

/* Observes an epoch from the store. A jump of a second or more is logged, and raises all fencing tokens. */
void epochs_observe_stored(struct runtime *rt, uint64_t epoch);

/* ---- Fencing tokens ----
 *
 * A token is a number that grows with each new holder of a shard, so other systems can reject an earlier holder. It is
 * at least the epoch of the hold, but is stored apart, so that raising it does not change which of two states wins. */

/* Returns the fencing token of a process, which is the value of mesh_epoch. */
uint64_t epochs_token(const struct runtime *rt, const struct actor *a);

/* Raises the token of the process's shard to at least `token`, which must be below EPOCH_LIMIT. */
void epochs_raise_token(struct runtime *rt, const struct actor *a, uint64_t token);

/* Raises the tokens of the shards that this node holds and has not paused. */
void epochs_renew_tokens(struct capability *cap, uint64_t token);

#endif
