/* The test kit's scheduler. A world is the set of nodes that one test thread runs, on a simulated clock that advances
 * only when nothing is ready to run.
 *
 * Nodes started by the thread that created the world belong to it (base/util/threads/simulation.h). A step runs a
 * handler until it returns or suspends, runs a mesh_blocking function, or delivers one packet. Seed 0 runs steps in
 * order of arrival; other seeds choose among the ready ones reproducibly at random.
 *
 * Misuse, such as waiting for an event that can never occur, aborts with a message. Call these functions from the
 * world's thread, outside handlers. */
#ifndef NODE_TESTKIT_WORLD_H
#define NODE_TESTKIT_WORLD_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/log.h>
#include <mesh/term.h>

struct mesh_node;
struct runtime;
struct servers;
struct wires;
struct world;

/* Returns the calling thread's world. Aborts, naming function, if there is none or if a handler is running. */
struct world *world_here(const char *function);

/* Like world_here, but allowed in a handler. */
struct world *world_require(const char *function);

/* A function that would run on a helper thread in production. By default a job runs to its end on the test's stack, and
 * its waits run the scheduler recursively. So jobs end in the reverse order of their starts, and a long one holds up
 * the test. */
struct world_job {
    void (*fn)(void *arg);
    void *arg;
    int64_t skew_ms; /* wall-clock offset of the node that started the job */
    uint16_t origin; /* the number of that node */
};

/* Runs jobs so that a wait suspends only its job. Mesh's own tests implement it, in tests/support/kit/fibers.c. */
struct world_threads {
    void (*start)(const struct world_job *job);
    bool (*step)(void); /* resumes a job whose wait has timed out; false if there is none */
    bool (*poll)(void); /* wakes each job that waits for an event; true if one has ended, or begun another wait */
    bool (*wait)(uint64_t until_ns, bool for_event); /* false, without waiting, if the caller is not a job */
    uint64_t (*next_ns)(void);                       /* the earliest timeout of a job, or UINT64_MAX */
    void (*set_skew)(uint16_t origin, int64_t skew_ms);
    bool (*are_done)(void);
    void (*end)(void);
};

/* Applies to the jobs that start from now on. Call it once. */
void world_set_threads(struct world *world, const struct world_threads *threads);

struct wires *world_wires(const struct world *world);
struct servers *world_servers(const struct world *world);

/* Returns the runtime of a node, also of a killed one, or NULL for an index beyond the last. */
const struct runtime *world_runtime_at(const struct world *world, uint32_t index);

/* A function that mesh_test_end runs when the nodes have stopped. */
struct world_cleanup {
    struct world_cleanup *next;
    void (*run)(struct world_cleanup *cleanup);
};

void world_add_cleanup(struct world *world, struct world_cleanup *cleanup);

/* Freezes a node for good and detaches its store, which discards its saves. Its processes terminate only in
 * mesh_test_end, because nothing else can free their resources. False: it is not a running node of the world. */
bool world_crash(struct world *world, struct mesh_node *node);

/* Whether the calling thread has a world, and that world has killed the node. */
bool world_has_killed(const struct mesh_node *node);

/* Pauses a node's worker as SIGSTOP would, or lets it continue. Its links are not affected. */
void world_pause(struct world *world, const struct mesh_node *node, bool paused);

/* Steps a wall clock, so that it is skew_ms ahead of the true time (negative: behind, by 50 years at most). Timers and
 * the monotonic clocks are not affected.
 *
 * A node's clock is read by its handlers and tasks, and by the jobs that they start. node NULL: the clock of the test
 * itself, which is also read inside the functions that the test calls, and which a node inherits when it starts. */
void world_set_skew(struct world *world, const struct mesh_node *node, int64_t skew_ms);

/* Returns the buffer for the string that mesh_test_call returns. */
mesh_buf *world_text(struct world *world);

/* Reports misuse of the test kit, and aborts. */
_Noreturn void world_fail(const struct world *world, const char *function, const char *message);

#endif
