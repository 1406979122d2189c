/* The world of a test: nodes that one thread runs, on a clock that only moves when nothing is left to do.
 *
 * The thread that creates a world simulates from there on (base/simulation.h): nodes that it starts are in the world.
 * A step is the smallest thing that can happen: one handler, or the next stretch of one that was suspended; a function
 * of mesh_blocking; a packet that reaches another node. Without a seed what came first is first; with one, chance
 * chooses among all that could be next, and the same seed chooses the same.
 *
 * What only a mistake can bring about (nothing can ever happen again, and somebody waits) ends the program with a
 * message. All functions are for the thread of the world, outside of handlers. */
#ifndef KIT_WORLD_H
#define KIT_WORLD_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

struct mesh_node;
struct wires;
struct world;

/* The world of the calling thread. Ends the program if there is none, or if a handler runs; function: who asks. */
struct world *world_here(const char *function);

/* The same, also in a handler. */
struct world *world_anywhere(const char *function);

/* seed 0: first in, first out. */
void world_create(uint64_t seed);

/* Cuts its nodes off from each other, and stops them, the latest first. */
void world_destroy(struct world *world);

/* The links between its nodes. */
struct wires *world_wires(const struct world *world);

/* A node that has joined the others runs no more, and its store hears nothing of it. Its memory stays until the end of
 * the world, when its processes end as those of other nodes do: what they hold cannot be freed otherwise. */
void world_crash(struct world *world, struct mesh_node *node);

/* Pauses a node's worker as SIGSTOP would, or lets it continue. Its links are not affected. */
void world_pause(struct world *world, const struct mesh_node *node, bool paused);

/* Steps a wall clock, so that it is skew_ms ahead of the true time (negative: behind, by 50 years at most). Timers and
 * the monotonic clocks are not affected.
 *
 * A node's clock is read by its handlers and tasks, and by the jobs that they start. node NULL: the clock of the test
 * itself, which is also read inside the functions that the test calls, and which a node inherits when it starts. */
void world_set_skew(struct world *world, const struct mesh_node *node, int64_t skew_ms);

/* For the text that a test is given. */
mesh_buf *world_text(struct world *world);

/* Milliseconds since it was created. */
uint64_t world_now_ms(const struct world *world);

/* False: nothing is left that can happen at this moment. */
bool world_step(struct world *world);

/* Steps until nothing is left; how many. */
uint64_t world_settle(struct world *world);

/* Settles, and moves the clock from one event to the next for so long, settling at each. */
void world_advance(struct world *world, uint64_t ms);

/* Ends the program: a test has asked for what cannot be. */
_Noreturn void world_fail(const struct world *world, const char *function, const char *what);

#endif
