/* Calls with a key: a process handles each once, and answers it the same again.
 *
 * The body of such a call is {Key, Payload}, and its message says MESSAGE_ONCE_KEY. What became of it is a row of the
 * process (rows.h), saved with the step that handled it:
 *
 *    name   the key
 *    value  8 bytes: a hash of the payload, the lowest first; then the answer, a term, or nothing while there is none
 *    due    when it may be forgotten
 *
 * A handler may answer later. Then the row has no answer at first, and repeats wait for it as the first caller does.
 * That answer is a step of its own, whoever gives it, and leaves when the row that has it is saved. A call that is
 * never answered has had its turn even so: repeats get MESH_ENOREPLY.
 *
 * All functions run in a step of the process, on its coroutine, unless they say otherwise. */
#ifndef DURABLE_KEYS_H
#define DURABLE_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

struct actor;
struct coroutine;
struct gate;
struct message;
struct runtime;
struct worker;

enum {
    KEYS_DEFAULT_MS = 24 * 60 * 60 * 1000, /* a key is kept for so long, unless the module says otherwise */
    KEYS_BYTES_MAX = 32 << 20,             /* of a process: keys with their answers, and with each … */
    KEYS_ROW_BYTES = 128,
};

/* The request that is made in the place of one with a key. */
struct keys_request {
    mesh_request request;
    mesh_buf body; /* what it points to */
};

/* Any thread. keyed->body is to be freed in any case. MESH_ENOMEM. */
int keys_make_request(const mesh_request *request, mesh_bytes key, struct keys_request *keyed);

/* What a process knows of its keys beside their rows: who waits for an answer. */
struct keys;

/* NULL is allowed. Any thread, when nobody else has them. */
void keys_free(struct keys *keys);

/* Handles m, a call with a key, or gives it the answer that is there. False: the actor is gone. */
bool keys_receive(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* Handles m, a MESSAGE_ANSWER, likewise. */
bool keys_go_on(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* The answer to m is written, whose handler has returned without it; it leaves with the step that runs. */
void keys_answered(struct gate *g, struct worker *w, struct message *m);

/* The same for any other thread: has the process take the answer. w: the running worker or NULL. */
void keys_send(struct runtime *rt, struct worker *w, struct message *m);

/* That process has ended: the caller of m learns that there is no answer. w: as above. */
void keys_refuse(struct runtime *rt, struct worker *w, struct message *m);

/* Forgets the keys whose time is over: what the agenda starts a process for, so that none stays in the store. */
void keys_drop_due(struct gate *g);

#endif
