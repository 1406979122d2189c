/* Outlets: a process's end of its stream to one endpoint. An outlet numbers the messages, passes them through the
 * durable gate, and monitors the endpoint.
 *
 * All functions run inside the runtime on c, the process's coroutine. `w` is the running worker, which the caller has
 * entered, or NULL. */
#ifndef ACTOR_LIVE_OUTLET_H
#define ACTOR_LIVE_OUTLET_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/util/list.h"

struct coroutine;
struct worker;

struct outlet {
    struct list link;         /* the link in the audience's list of outlets */
    uint64_t stream;          /* the stream's id, which is random and never 0 */
    uint64_t sent;            /* the number of the last message */
    uint64_t watched;         /* the number of the endpoint or of its local proxy, as the process's relations list it */
    uint64_t monitor;         /* the reference of the monitor on the endpoint */
    uint32_t clients, joined; /* the numbers of all clients of this outlet, and of the accepted ones */
    uint64_t number;          /* with `creation` and `node`, the endpoint's pid */
    uint32_t creation;
    bool has_failed;   /* a CLIENTS_UNSENT is in the mailbox, so only the end of joins is worth sending */
    bool has_presence; /* the endpoint keeps the current presence state */
    char node[];
};

/* Opens a stream. Errors: MESH_ENOPROCESS (the endpoint has ended), and those of mesh_monitor. */
int outlet_open(struct coroutine *c, struct worker *w, const mesh_pid *endpoint, struct outlet **outlet);

/* Removes the monitor, and frees the outlet. Messages that still wait for a save are sent nevertheless. */
void outlet_close(struct coroutine *c, struct worker *w, struct outlet *o);

bool outlet_leads_to(const struct outlet *o, const mesh_pid *endpoint);

/* Sends the stream's next message. `built` is the result of building its body. If the message is lost, now or after its
 * step is saved, the process gets CLIENTS_UNSENT. */
void outlet_send(struct coroutine *c, struct worker *w, struct outlet *o, int built, const mesh_buf *body);

/* Like outlet_send, for a message that ends joins. It is sent even over a full link, since no later message would
 * reveal its loss. */
void outlet_send_end(struct coroutine *c, struct worker *w, struct outlet *o, int built, const mesh_buf *body);

/* Makes a durable step check the stored version, by adding an empty output to it. If the check fails, the process gets
 * CLIENTS_UNSENT. If memory runs out, nothing happens. */
void outlet_verify(struct coroutine *c, const struct outlet *o);

#endif
