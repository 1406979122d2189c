/* Idempotency keys: a durable process handles a call with a given key once, and gives repeats the same reply.
 *
 * Such a call is marked MESSAGE_ONCE_KEY, and its body is {Key, Payload}. Its outcome is a row of the process (rows.h),
 * saved with the step that handled it:
 *
 *     name   the key
 *     value  a hash of the payload (8 bytes, little-endian), then the reply as a term, if there is one
 *     due    the expiry time
 *
 * If the handler defers its reply, the row has none at first, and repeats wait with the first caller. The deferred
 * reply is written to the row in a later step, and sent when that is saved. If it never comes, the key is still used
 * up, and repeats get MESH_ENOREPLY.
 *
 * A deferred call that may be repeated (deferred_reply.h) gets no row before its reply, and only memory knows its key.
 * If it ends without a reply, its oldest repeat is handled in its place.
 *
 * A refusal with the status 429 or 503 is *temporary*, and is never stored. The repeats that wait for it get it too,
 * and the next one is handled anew. Only a key that mesh_commit has used stays, without a reply.
 *
 * A repeat needs an equal payload, which may be encoded otherwise: a BEAM orders a map's atoms as it has loaded them.
 * But the row has the hash of the payload's bytes. Unless those bytes are canonical (base/term/canonical.c), the key
 * gets a *companion* row, which is stored like a key that no caller uses. The companion is read only if a repeat has
 * other bytes:
 *
 *     name   two NULs, and a hash of the key and of the payload's hash
 *     value  the hash of the payload's canonical encoding
 *     due    the same expiry time
 *
 * Keys are compared byte for byte. Only a key from an HTTP header, in quotes or with trailing spaces, has a second row
 * for an alias: its bare form, which every spelling finds. The body of such a call is marked by the long encoding of
 * its tuple.
 *
 * The store has all keys, and a process caches some (keys_cache.c), so their number is unlimited.
 *
 * All functions run in a step, on the process's coroutine, unless noted. */
#ifndef ACTOR_DURABLE_KEYS_KEYS_H
#define ACTOR_DURABLE_KEYS_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/process/fate.h"

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;
struct step;
struct store_row;
struct worker;

enum { KEYS_DEFAULT_MS = 24 * 60 * 60 * 1000 }; /* lifetime of a key, unless the module sets key_ms */

/* The number of saved keys in memory at which a process evicts them. A sweep deletes a quarter as many expired keys in
 * one batch. Tests lower it. */
extern uint32_t keys_cached;

/* A request whose payload is wrapped with its key. */
struct keys_request {
    mesh_request request;
    mesh_buf body; /* owns the wrapped payload */
};

/* Wraps the payload of a request with its key. The caller frees keyed->body, even after an error. Thread-safe. Errors:
 * MESH_ENOMEM. */
int keys_make_request(const mesh_request *request, mesh_bytes key, struct keys_request *keyed);

/* Like keys_make_request, for a key that is the value of an Idempotency-Key header. */
int keys_make_http_request(const mesh_request *request, mesh_bytes header, struct keys_request *keyed);

/* Returns the value of an Idempotency-Key header without its trailing spaces and enclosing quotes. Thread-safe. */
mesh_bytes keys_bare(mesh_bytes key);

/* The in-memory part of a process's keys: keys_state.h. */
struct keys;

/* Frees the keys of a process, or does nothing for NULL. Any thread may call it after their last use. */
void keys_free(struct keys *keys);

/* Handles m, a call with a key: runs the handler or repeats the stored reply. */
enum fate keys_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Handles m, a MESSAGE_ANSWER from keys_forward_reply or keys_forward_failure. */
enum fate keys_handle_reply(struct coroutine *c, struct message *m);

/* Records the key of the running call m without a reply, before a part of its step is saved. So a repeat cannot run
 * that part again. Errors: MESH_ENOMEM. */
int keys_use_early(struct coroutine *c, struct message *m);

/* Stores the deferred reply in m with its key, as part of the running step, and answers the waiting repeats. After a
 * temporary refusal it releases the key instead. */
void keys_store_reply(struct gate *g, struct worker *w, struct message *m);

/* Tells the process that m, a deferred call, has failed, so that it fails the repeats of m too. The failure of a
 * client's call counts as a stored refusal, since its key stays. Any thread may call this. */
void keys_forward_failure(struct gate *g, struct worker *w, const struct message *m);

/* Implements state_ops.withdraw_call. Needs ownership of the process, but no step. */
void keys_withdraw_call(struct message *m);

/* Passes a deferred reply from outside the process to the process, which stores it. w: the running worker or NULL. */
void keys_forward_reply(struct runtime *rt, struct worker *w, struct message *m);

/* Fails the call m with MESH_ENOREPLY, because its process has ended. w: the running worker or NULL. */
void keys_refuse(struct runtime *rt, struct worker *w, struct message *m);

/* A source of due work for the agenda (delivery/agenda.h). keys_expire deletes a batch of expired keys, which calls
 * already ignore. */
uint64_t keys_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row);
enum fate keys_expire(struct step *s, struct message *m, const struct store_row *row);

/* Whether keys_expire will continue after a save. Needs ownership of the process, but no step. */
bool keys_are_expiring(const struct gate *g);

/* Call this in a step that deletes the state. If the store proves to have no keys, the process is deleted too. */
void keys_on_forget(struct gate *g);

/* Deletes the keys of a tentative process that has refused all its clients, unless it has made a post. */
void keys_drop_tentative(struct gate *g);

#endif
