/* Two states of one process, where nodes that were apart meet: the later change stays, and a read is no change. */
#ifndef STATE_PROCESS_MEET_H
#define STATE_PROCESS_MEET_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct actor;
struct capability;
struct class;
struct coroutine;
struct message;
struct runtime;
struct worker;

/* The tick of a change of which nobody knows when it was, or that is to count as older than all others. */
enum { PROCESS_LONG_AGO = 1 };

/* While nodes are apart, before the first message to a process: notes what its state is, to tell changes from reads.
 * In the runtime, on c, the coroutine of the process, whose worker may be another afterwards. */
void process_mark(struct runtime *rt, struct coroutine *c, struct actor *a);

/* When the state was changed last, in ticks; 0: not since `init`. snapshot is that of now. Run right. */
uint32_t process_changed(struct runtime *rt, const struct actor *a, mesh_bytes snapshot);

/* Another node may have saved a process that has lived here all the while, in a store that both use. MESH_OK: so it
 * is, and *other is a message with that, for process_meet. MESH_ENOPROCESS: it is not. Errors of the store: it is to be
 * asked again. On c, as above. */
int process_compare(struct runtime *rt, struct coroutine *c, struct actor *a, struct message **other);

/* Whatever this node has of a shard, alive or asleep, counts as changed long ago. Any thread. */
void process_outdate(struct runtime *rt, struct capability *cap, uint32_t shard);

/* m has the state that another node has of this process: one of the two stays, and the module's `conflict` gets the
 * other. On c, as above; m is consumed. False: the actor is gone. */
bool process_meet(struct runtime *rt, struct coroutine *c, struct actor *a, struct message *m);

/* The life that was to meet m has ended with this error. m is consumed. w: the running worker. */
void process_meet_later(struct runtime *rt, struct worker *w, const struct class *class, mesh_bytes id,
                        struct message *m, int error);

#endif
