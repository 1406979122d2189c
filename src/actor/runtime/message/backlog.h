/* The bound on the memory of all queued messages of a node.
 *
 * max_mailbox alone bounds little, since a node has any number of processes and a message may be large. Once the node
 * holds BACKLOG_MAX_BYTES, each mailbox accepts only BACKLOG_SHORT messages. Processes that keep up are then served as
 * before, so those that fill the node cannot lock out the others.
 *
 * A message is *accepted* if its sender already has MESH_OK, as after a link or a save (message.is_accepted). Refusing
 * it would lose it, so it may exceed max_mailbox. It may also exceed the bound by a quarter, which new messages
 * therefore cannot take from it.
 *
 * The message pool counts whole messages, a batch at a time. Only other memory is charged here: the short messages of a
 * fan-out, and large payloads that wait in a long mailbox or a timer. A message to an idle process costs nothing.
 *
 * On a shared node (usage.h), the mailboxes of a capability also accept only BACKLOG_SHORT new messages once it has its
 * share of the bound. To that end, timers and the messages in long mailboxes are *counted* for their receiver's
 * capability, from when a small part of the bound is in use. A share never drops an accepted message. Short mailboxes
 * can fill the node without being counted, so each capability also has a fixed part of a further eighth of the bound,
 * which comes out of the quarter for accepted messages. */
#ifndef ACTOR_RUNTIME_MESSAGE_BACKLOG_H
#define ACTOR_RUNTIME_MESSAGE_BACKLOG_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct actor;
struct block;
struct class;
struct message;
struct runtime;

enum {
    BACKLOG_MAX_BYTES = 512 << 20,
    BACKLOG_SHORT = 16,         /* the length below which a mailbox is not subject to the bound */
    BACKLOG_LARGE_BYTES = 1024, /* smaller payloads are charged only beyond a sixteenth of the bound */
    /* Messages are counted for capabilities only once 1/BACKLOG_UNCOUNTED of a bound is in use. */
    BACKLOG_UNCOUNTED = 32,
};

/* All fields are relaxed: the bound is approximate. */
struct backlog {
    uint64_t max_bytes, max_timers; /* constant: at most BACKLOG_MAX_BYTES and TIMERS_MAX */
    _Atomic uint64_t bytes;
    _Atomic uint64_t counted_bytes; /* the sum of queued_bytes over all capabilities */
    _Atomic uint64_t peak_bytes;    /* the maximum of `bytes` since trim.c last reset it */
    _Atomic uint32_t crowdings;     /* see backlog_count_crowdings */
    struct block *late_timers;      /* constant: an empty block, whose reference count gives backlog_late_timers */
};

/* The functions below are thread-safe, and may be called under any lock. */

void backlog_charge(struct runtime *rt, uint64_t bytes);
void backlog_refund(struct runtime *rt, uint64_t bytes);

/* Whether queued messages take over seven eighths of the bound for a class's mailboxes (NULL: the lowest bound). New
 * fan-outs are then refused, so that the accepted ones still fit. A capability that holds little is exempt, as in
 * backlog_is_crowded. */
bool backlog_is_nearly_full(struct runtime *rt, const struct class *class);

/* Whether queued messages take over half of that bound. New fan-outs to full mailboxes are then refused. */
bool backlog_is_half_full(struct runtime *rt, const struct class *class);

/* Counts a large payload against the bound, until its message is freed. */
void backlog_charge_payload(struct runtime *rt, struct message *m);

/* Counts a whole message and its charged payload for the capability of its receiver's class, until it is freed. Does
 * nothing if the node is not shared, if it holds few messages, or if m is counted already. */
void backlog_count(struct runtime *rt, const struct class *class, struct message *m);

/* Like backlog_count, but for a new timer, which is counted however few messages the node holds. */
void backlog_count_timer(struct runtime *rt, const struct class *class, struct message *m);

/* Reverses backlog_count or backlog_count_timer, for a message that is being freed. */
void backlog_uncount(struct runtime *rt, const struct class *class, uint32_t bytes, bool is_timer);

/* Whether the node is shared, and holds enough messages to count them. */
bool backlog_is_counting(struct runtime *rt);

/* Whether a class may queue no more messages, because the node is full or, if it is shared, the class's capability has
 * used up both its share and its fixed part (usage_is_exhausted). With NULL, only the node's lowest bound decides. */
bool backlog_is_exhausted(struct runtime *rt, const struct class *class);

/* Keeps counting a fired timer that exceeds max_mailbox against the limit on timers, until its message is freed. */
void backlog_charge_timer(struct runtime *rt, struct message *m);
uint64_t backlog_late_timers(const struct runtime *rt);

/* Whether backlog_admit is certain to accept a small message, and would not count it. */
bool backlog_has_room(struct runtime *rt);

/* Admits or refuses a message to a mailbox of at least BACKLOG_SHORT messages. MESH_EBUSY: see
 * backlog_is_exhausted. */
int backlog_admit(struct runtime *rt, const struct actor *a, struct message *m);

/* Whether another accepted message fits, for a class's mailboxes (NULL: by the lowest bound). */
bool backlog_may_accept(struct runtime *rt, const struct class *class);

/* Whether queued messages take over three quarters of the bound for a class's mailboxes (NULL: the lowest bound).
 * Returns false if the class's capability holds less than is still free, so that it is not slowed down for the sake of
 * others. */
bool backlog_is_crowded(struct runtime *rt, const struct class *class);

/* Returns the length from which a mailbox of this class is *crowded*, so that senders on other nodes should slow down.
 * That is max_mailbox, but at most BACKLOG_SHORT while backlog_is_crowded. */
uint32_t backlog_crowded_length(struct runtime *rt, const struct class *class);

/* Whether m is small and the node is far from full. If so, m fits in any mailbox below max_mailbox, and need not be
 * counted for a capability. */
bool backlog_fits_uncrowded(struct runtime *rt, const struct message *m);

/* Admits an accepted message to a mailbox of `queued` messages, which is full or has at least BACKLOG_SHORT.
 * MESH_EBUSY: the node is full, and the caller must count the loss. */
int backlog_admit_accepted(struct runtime *rt, const struct actor *a, struct message *m, uint32_t queued);

/* Counts the accepted messages that have met a crowded mailbox, and may wrap. A sender that reads the same number
 * before and after a push thus knows, without a lookup, that its receiver was not crowded. */
static inline uint32_t backlog_count_crowdings(struct backlog *backlog)
{
    return atomic_load_explicit(&backlog->crowdings, memory_order_relaxed);
}

/* Admits or refuses a signal. Only those that a sender can repeat without end are refused (monitors, links, and exits
 * that will be trapped), and only if both the mailbox and the node are full. */
int backlog_admit_signal(struct runtime *rt, const struct actor *a, const struct message *m);

#endif
