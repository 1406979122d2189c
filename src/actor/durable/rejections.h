/* The recent permanent errors of saves, which a failed activation leaves for the next one.
 *
 * The steps of a process share saves, so the step that has caused such an error may be unknown. For a while afterwards,
 * the process therefore saves each step alone. If a save with one step fails, and that step has handled a saved
 * message, the next delivery of the message counts the failed attempt: the failed activation can save nothing more.
 *
 * Different ids may share a slot. A collision costs a process its shared saves for that while, or a message one more
 * attempt. All functions are thread-safe. */
#ifndef ACTOR_DURABLE_REJECTIONS_H
#define ACTOR_DURABLE_REJECTIONS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { REJECTIONS_SLOTS = 1024, REJECTIONS_ALONE_MS = 3000 };

/* A zeroed struct is empty. The numbers are relaxed, since they order no other data. `why` is sequentially
 * consistent. */
struct rejections {
    struct rejection {
        _Atomic uint64_t alone_until_ns;
        _Atomic uint64_t message; /* the identity of the saved message to blame, or 0 */
        char *_Atomic why;        /* the text of the error, or NULL; the thread that exchanges it for NULL owns it */
    } slots[REJECTIONS_SLOTS];
};

void rejections_fini(struct rejections *r);

/* Records a permanent error of a process in this shard of the store. `message` identifies the saved message to blame,
 * or is 0. `why` is copied. */
void rejections_add(struct rejections *r, uint16_t shard, uint64_t message, const char *why);

/* If this message is blamed for an error, clears the blame and returns the error's text, which the caller frees.
 * Otherwise returns NULL. */
char *rejections_take_blame(struct rejections *r, uint16_t shard, uint64_t message);

/* Whether a process of this shard has had an error within REJECTIONS_ALONE_MS. */
bool rejections_are_recent(const struct rejections *r, uint16_t shard);

#endif
