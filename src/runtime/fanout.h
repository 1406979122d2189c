/* One message to many processes of this node: an info that is copied once, however many get it. */
#ifndef RUNTIME_FANOUT_H
#define RUNTIME_FANOUT_H

#include <stdint.h>

#include <mesh/term.h>

struct runtime;
struct worker;

/* Sends it to the processes with these numbers. Those that have ended do not get it, and those with a full mailbox
 * neither, which is counted for them. w: the running worker, entered, or NULL. MESH_ENOMEM: some may have it. */
int fanout_push(struct runtime *rt, struct worker *w, const uint64_t *to, uint32_t count, mesh_term message);

/* The same in user code of any place. Others run meanwhile if it takes long. */
int fanout_send(struct runtime *rt, const uint64_t *to, uint32_t count, mesh_term message);

#endif
