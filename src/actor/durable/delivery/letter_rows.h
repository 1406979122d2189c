/* Stored format of the attempts of saved messages, and of dead letters. Pure encoding and decoding.
 *
 * Both are rows of the process whose handler gets the message. A store may hold stale ones from the time when
 * release 0.2 ran on it, which the next load deletes.
 *
 * STORE_ATTEMPT, never due. The name is a letter_kind, followed by the name that the kind lists. The value is
 *
 *     {Subject, Nonce, Failures, Signals, FailedStarts, Started, Since, Last, Delay, Returned, Reason}
 *
 * While Started is true, FailedStarts counts the probes of that marker (attempts.h).
 *
 * The reservation of a post (posts.h) is such a row too. Its kind is LETTER_INCOMING, with posts_reservation_name, and
 * its subject is the post's tag. It exists before the first attempt, and Returned is set once the post is refused.
 *
 * The successor of a due reminder (reminders.h) has the value {Subject, At, Every, Message} instead.
 *
 * The row with an empty name and value records that a handler has read an attempt key without a nonce (delivery.h).
 *
 * STORE_DEAD_LETTER, due only while an operator has requested a retry. The name is LETTER_REMINDER and the name of a
 * repeating reminder, or else LETTER_DEAD and a number (8 bytes, big-endian) that is unique in the process. The value
 * is
 *
 *     {Info, Key, Every, Attempts, Died, Reason}
 *
 * Every is as in a reminder's row (reminders.c). */
#ifndef ACTOR_DURABLE_DELIVERY_LETTER_ROWS_H
#define ACTOR_DURABLE_DELIVERY_LETTER_ROWS_H

#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

#include "actor/durable/delivery/attempts.h"
#include "actor/durable/posts/posts_rows.h"
#include "store/store.h"

enum letter_kind {
    /* A reminder. The name is the reminder's, and the subject is its due time. */
    LETTER_REMINDER = 'r',
    /* A post at its receiver. The name is the sender's posts_key, and the subject is the post's number. */
    LETTER_INCOMING = 'i',
    /* A post that waits or is returned, at its sender. The name is that of its row, and the subject is 0. */
    LETTER_OUTGOING = 'o',
    /* A dead letter that is retried. The name is that of its row, and the subject is the time at which it was given
     * up. */
    LETTER_DEAD = 'd',
    /* The outcome of a fetch, or the start of the module for one. The name is the fetch's, and the subject is its due
     * time. */
    LETTER_FETCH = 'f',
    /* The successor of a reminder. The name and the subject are as for LETTER_REMINDER. */
    LETTER_SUCCESSOR = 's',
};

static inline bool letter_is_reservation(const struct store_row *row)
{
    const char *name = row->name.data;
    return row->part == STORE_ATTEMPT && row->name.len > 1 && name[0] == LETTER_INCOMING && name[1] == '\0';
}

/* Why a post is returned to its sender. */
enum letter_return { LETTER_NOT_RETURNED, LETTER_CRASHED, LETTER_NOT_DURABLE, LETTER_TOO_BIG, LETTER_DROPPED };

enum { LETTER_NAME_BYTES = 1 + POSTS_KEY_BYTES, LETTER_KEY_BYTES = 16, LETTER_REASON_SIZE = 200 };

struct letter_attempt {
    uint64_t subject; /* the row is stale unless this matches the message */
    uint64_t nonce;   /* distinguishes a reminder or reservation from an earlier one of the same name; or 0 */
    struct attempts history;
    uint8_t returned;                /* enum letter_return, for LETTER_OUTGOING and a reservation */
    char reason[LETTER_REASON_SIZE]; /* a text for people that explains the last delay; NUL-terminated */
};

/* A decoded dead letter. The views point into its row. */
struct letter_dead {
    mesh_term info; /* {:reminder, …}, {:fetched, …}, {:returned, …} or {:cast, To, Payload, InitArg} */
    mesh_bytes key; /* the attempt key, of LETTER_KEY_BYTES bytes */
    /* The schedule of a repeating reminder that was stopped with this letter. Otherwise it is 0, for which the encoder
     * also accepts an empty term. */
    mesh_term every;
    uint32_t attempts;
    uint64_t died_ms; /* the Unix time at which the message was given up */
    mesh_bytes reason;
};

/* Writes the kind and the name to `space`, which has 1 + name.len bytes, and returns them. */
mesh_bytes letter_name(enum letter_kind kind, mesh_bytes name, char *space);

/* Append a row's value to `value`. Errors: those of mesh_build. */
int letter_encode_attempt(const struct letter_attempt *attempt, mesh_buf *value);
int letter_encode_dead(const struct letter_dead *dead, mesh_buf *value);

/* Decode a row's value. MESH_EBADTERM: it has another form, and the result is unchanged. */
int letter_decode_attempt(mesh_bytes value, struct letter_attempt *attempt);
int letter_decode_dead(mesh_bytes value, struct letter_dead *dead);

/* Returns the atom in {:returned, reason, …} for an enum letter_return. */
const char *letter_return_atom(uint8_t returned);

/* Whether a stored value is exactly one valid term. It may have any size, since it wraps messages of up to the
 * max_message of the node that wrote it. */
static inline bool letter_is_term(mesh_bytes value)
{
    const mesh_limits limits = {.bytes = value.len, .elements = UINT32_MAX};
    return value.len > 0 && mesh_term_check(value.data, value.len, &limits, NULL) == MESH_OK;
}

#endif
