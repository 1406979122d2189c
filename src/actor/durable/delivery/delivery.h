/* Delivery of a saved message to its handler: a post, a returned post, a reminder, the outcome of a fetch, or a dead
 * letter that is retried.
 *
 * This applies the retry rule (attempts.h) to the running step, and keeps its state in the message's attempt row
 * (letter_rows.h). A failed attempt ends the activation like any crash, and discards its step, except for that row. But
 * it does not count towards the back-off that callers meet, and the queued messages wait for the next activation.
 *
 * The attempt key is a hash of everything that identifies the message. A reminder can be set again with the same name,
 * time and message after it has fired, as an outbox does with the time 0. It then gets a nonce. That costs a row, so it
 * is done only in processes that have ever read a key without a nonce, which a permanent row records. To avoid that
 * row, a `.short_lived` module gives a nonce to every reminder that it sets.
 *
 * All functions run in a step, on the process's coroutine. */
#ifndef ACTOR_DURABLE_DELIVERY_DELIVERY_H
#define ACTOR_DURABLE_DELIVERY_DELIVERY_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/term.h>
#include <mesh/trace.h>

#include "actor/durable/delivery/attempts.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/runtime/process/fate.h"

struct coroutine;
struct marker;
struct message;
struct rows;
struct step;

/* A saved message. The views may point into its row, which stays valid until the step that replaces it is saved. */
struct delivery_message {
    enum letter_kind kind;
    mesh_bytes name;
    uint64_t subject;
    mesh_bytes content;        /* distinguishes messages with the same name and subject; may be empty */
    const uint8_t *key;        /* the attempt key of a dead letter; NULL if the key is to be derived */
    uint8_t returned;          /* enum letter_return */
    const char *undeliverable; /* the reason why the message is given up without an attempt, or NULL */
    mesh_term term;            /* the handler's message; data is NULL if only the module must be started */
    const mesh_trace *trace;   /* the trace for deliver_traced; NULL if the message is sampled like a request */
    int error;                 /* the error that has prevented building `term`, which fails the attempt; or MESH_OK */
    uint64_t due_ms;           /* the due time of a reminder, also in the retry of its dead letter; otherwise 0 */
    bool is_first;             /* no earlier attempt of the message can have killed a node */
    bool is_cast;              /* an incoming saved cast, whose handler must not notice that it is saved */
    bool is_reminder;          /* selects the module's settings for reminders, instead of those for posts */
    /* A fetch's request is sent after this delivery. If the process stops first, that would withdraw the request, so
     * the message is held back. */
    bool precedes_send;
};

/* The delivery of the running step, which owns it. */
struct delivery {
    struct letter_attempt attempt;
    struct attempts_policy policy;
    uint64_t began_ns;     /* when the delivery of an incoming post began; otherwise 0 */
    uint64_t wait_ms;      /* the delay until the message should be offered again */
    uint64_t due_ms;       /* the due time of a reminder, also in the retry of its dead letter; otherwise 0 */
    uint64_t turn_ns;      /* this suspect's value of durable->suspect_until_ns, or 0 if it has no turn */
    struct marker *marker; /* the attempt's marker, from marker_begin until marker_end; or NULL */
    uint8_t key[LETTER_KEY_BYTES];
    bool active;          /* an attempt has begun: a failure of the step is recorded */
    bool only_starts;     /* the delivery only starts the module, and runs no handler */
    bool precedes_send;   /* copied from struct delivery_message */
    bool is_cast;         /* the message is an incoming saved cast */
    bool is_final;        /* the saved cast is refused or partly saved, so even a failure consumes it */
    bool is_held;         /* the process cannot take the message now; retry_requested is set too */
    bool is_excused;      /* set by delivery_excuse_failure */
    bool key_read;        /* the handler has read the attempt key */
    bool retry_requested; /* the handler has asked for a retry after wait_ms */
    bool is_replaced;     /* the process has set or cancelled this reminder or fetch during the attempt */
    enum letter_kind kind;
    mesh_bytes name; /* the message's name; points into row_name */
    char row_name[]; /* the name of the attempt row */
};

/* The part of a delivery that depends on the kind of message. Only given_up is required. A delivery ends with
 * `handled`, `postponed` or `given_up`, unless the attempt fails or the start of the module replaces the message. An
 * error of a callback fails the attempt, except that an error of given_up rolls its changes back and postpones the
 * message. */
struct letter_ops {
    int (*before)(struct step *s, void *letter); /* called after the module has started, before the handler */
    int (*handled)(struct step *s, void *letter);
    /* Called if the message must wait. `before` has already run if delivery.retry_requested is set. */
    int (*postponed)(struct step *s, void *letter, uint64_t wait_ms);
    int (*given_up)(struct step *s, void *letter);
};

/* Offers a saved message to the process: applies the retry rule, starts the module, checks the types, and runs the
 * handler. Consumes m, which has prompted it. May suspend. */
enum fate deliver(struct step *s, struct message *m, const struct delivery_message *message,
                  const struct letter_ops *ops, void *letter);

/* Like `deliver`, but in a tracing span of its own. */
enum fate deliver_traced(struct step *s, struct message *m, const struct delivery_message *message,
                         const struct letter_ops *ops, void *letter);

/* Whether the step delivers a saved message other than a cast. The handler of such a message is saved as one step, and
 * its refusal counts as a failure. */
bool delivery_is_repeatable(const struct step *s);

/* Records that the saved cast of the running step is handled, so that a part of the step can be saved. Does nothing in
 * any other step. Errors: MESH_ENOMEM. */
int delivery_consume_cast(struct step *s);

/* Records that the node has refused the handler something that a later attempt may get. A failure of the running step
 * then uses up no attempt. Does nothing unless that step delivers a saved message. */
void delivery_excuse_failure(const struct coroutine *c);

/* Writes the attempt row after the rollback of a failed step, if an attempt is active. If the module has not `started`,
 * the message is only delayed, and no attempt is counted. */
void delivery_record_failure(struct step *s, mesh_term reason, bool started);

/* Answers the incoming post m that must be sent again after wait_ms, with MESH_EBACKOFF and {:retry_in, Ms, Reason}.
 */
void delivery_ask_to_resend(struct coroutine *c, struct message *m);

/* Frees the step's delivery, after marker_end. It ends the turn of a suspect, and adds the time of a post to its round.
 * s->delivery may be NULL. */
void delivery_free(struct step *s);

/* ---- Attempt rows, outside a delivery. rows may be NULL, except in delivery_put_row ---- */

const struct store_row *delivery_find_row(const struct rows *rows, enum letter_kind kind, mesh_bytes name);

/* Reads a message's attempt row. Returns false, and an empty attempt for this subject, if it has none. */
bool delivery_read_row(const struct rows *rows, enum letter_kind kind, mesh_bytes name, uint64_t subject,
                       struct letter_attempt *attempt);

/* These write and delete a message's attempt row. Errors: MESH_ENOMEM. */
int delivery_put_row(struct rows *rows, enum letter_kind kind, mesh_bytes name, const struct letter_attempt *attempt);
int delivery_drop_row(struct rows *rows, enum letter_kind kind, mesh_bytes name);

/* delivery_drop_letter deletes a message with its attempt row and its successor. delivery_drop_letters does so for all
 * messages of a kind, or only for those that `selects` accepts if it is given. Errors: MESH_ENOMEM. */
int delivery_drop_letter(struct rows *rows, enum letter_kind kind, mesh_bytes name);
int delivery_drop_letters(struct rows *rows, enum letter_kind kind, bool (*selects)(const struct store_row *row));

/* Deletes the attempt rows of messages that an earlier release has completed, in rows that were just loaded. rows may
 * be NULL. Errors: MESH_ENOMEM. */
int delivery_drop_stale_rows(struct rows *rows);

/* Whether the handler of the reminder with this name is running. */
bool delivery_handles_reminder(const struct step *s, mesh_bytes name);

/* Records that the running step has replaced or cancelled a message, and deletes its attempt row. Errors:
 * MESH_ENOMEM. */
int delivery_supersede(struct step *s, enum letter_kind kind, mesh_bytes name);

/* Records that the running step has set a reminder for at_ms, which makes it a new message without attempts. Errors:
 * MESH_ENOMEM. */
int delivery_reset_reminder(struct step *s, mesh_bytes name, uint64_t at_ms);

/* ---- For the handler. Each fails with MESH_ECONTEXT, or returns 0, unless it handles a saved message ---- */

uint32_t delivery_attempt(const struct coroutine *c);
int delivery_read_key(struct coroutine *c, uint8_t key[LETTER_KEY_BYTES]); /* may also return MESH_ENOMEM */
int delivery_request_retry(struct coroutine *c, uint32_t delay_ms);

#endif
