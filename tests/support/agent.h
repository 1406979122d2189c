/* The Agent test module and event helpers, shared by the tests of the public API.
 *
 * A message to an agent names a C function (an act) and its argument, so a test can define a handler's behaviour next
 * to its expectations. The script records the events of all agents in the program; script_reset clears it. Acts only
 * record their observations, and the test asserts on them in its own thread. Every wait is for an event and fails after
 * PATIENCE_MS, which is long enough to detect only hangs, not a busy machine. */
#ifndef TESTS_UNIT_API_AGENT_H
#define TESTS_UNIT_API_AGENT_H

#include "support/check.h"

#include <pthread.h>
#include <stdatomic.h>

#include <mesh.h>

enum { PATIENCE_MS = 60000, INFOS_MAX = 64, REASON_MAX = 200 };

/* ---- Events ---- */

/* A counter that threads can wait on. */
struct gate {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int count;
};

#define GATE_INIT                                                                                                      \
    {                                                                                                                  \
        PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0                                                         \
    }

void gate_add(struct gate *g);
/* Waits until the count is at least n. Do not call it in a handler. */
void gate_await(struct gate *g, int n);
int gate_count(struct gate *g);

/* Reads the monotonic clock, which on the test kit is the simulated one. */
uint64_t now_ms(void);

/* The condition of a polling loop. It lets the nodes of the test kit take a step, and returns false from until_ms
 * on. */
bool keep_polling(uint64_t until_ms);
/* Like keep_polling, for a loop that holds a lock. Outside the test kit, it waits for the condition variable. */
bool await_change(pthread_mutex_t *lock, pthread_cond_t *changed, uint64_t until_ms);

/* ---- Agents ---- */

/* The state of an agent. */
struct agent {
    int64_t n;
    mesh_from owed;
    void *memory; /* freed by terminate */
};

/* The context passed to an act. from.call is NULL in casts, infos and init. */
struct scene {
    mesh_process *self;
    mesh_node *node;
    struct agent *agent;
    mesh_from from;
    mesh_term term; /* the whole message */
    void *arg;
};

typedef int (*act_fn)(struct scene *s);

/* The events of all agents. Guarded by lock, except for fields that a test sets before any agent exists: a test may
 * stop one node, which resets the script, while another node's agents still run. */
struct script {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int inits, restores, terminates, saves, infos, strays;
    char reason[REASON_MAX]; /* the reason of the last terminate */
    mesh_term info[INFOS_MAX];
    int64_t init_arg; /* the last init_arg that was an integer */

    bool merges;    /* set by a test: conflict adds the other snapshot's n */
    act_fn on_init; /* set by a test: run by init, with init_arg as the term */
    act_fn on_terminate;
};
extern struct script script;

void script_reset(void);
/* Waits until `count`, which is a field of the script, is at least n. */
void script_await(const int *count, int n);
/* Reads a count of the script under its lock. */
int script_count(const int *count);

/* Returns the module "Agent". With with_snapshot, it saves agent.n in snapshots. */
mesh_module agent_module(bool with_snapshot);

/* Starts a node that logs nothing, with the Agent module and the capability "test". options may be NULL. */
mesh_node *agent_node(const mesh_node_options *options);
/* Stops the node and asserts success. */
void agent_stop(mesh_node *node);

/* Passivates idle processes until n have ended. It retries, because a process that has just replied may still be in its
 * handler. */
void agent_passivate(mesh_node *node, uint64_t n);

/* Builds the message that makes an agent run fn(arg): a binary, to which more bytes may be appended. */
void act_message(mesh_buf *buf, act_fn fn, const void *arg);
/* Returns a request to an agent, with the timeout PATIENCE_MS. */
mesh_request act_request(const char *id, const mesh_buf *message);

/* Calls an agent to run an act. result may be NULL. */
int act_call(mesh_node *node, const char *id, act_fn fn, const void *arg, mesh_result *result);
/* Like act_call, and returns the reply, which must be an integer, or the negated error. */
int64_t act_number(mesh_node *node, const char *id, act_fn fn, const void *arg);
/* Starts a call that runs an act. `done` gets its outcome and `context`. */
void act_call_async(mesh_node *node, const char *id, act_fn fn, const void *arg, mesh_done_fn done, void *context);
int act_cast(mesh_node *node, const char *id, act_fn fn, const void *arg);
int act_send(mesh_node *node, const mesh_pid *pid, act_fn fn, const void *arg);

/* ---- Acts ---- */

/* Replies with an integer. Callable from acts and from any thread. */
int reply_number(mesh_from from, int64_t n);
/* Replies to a caller that has timed out, accepting both MESH_OK and MESH_EREPLIED. */
void reply_late(mesh_from from);

int act_ok(struct scene *s);   /* answers :ok */
int act_echo(struct scene *s); /* answers the whole message */
int act_add(struct scene *s);  /* adds *(int *)arg to n (1 if NULL), answers n */
int act_self(struct scene *s); /* writes its pid to *(mesh_pid *)arg, and answers :ok */
int act_stop(struct scene *s); /* answers :ok, and stops with the reason :normal */
int act_crash(struct scene *s);

/* Storage for calls whose reply an agent defers. */
struct parked {
    struct gate gate;
    mesh_from from[64];
};
#define PARKED_INIT                                                                                                    \
    {                                                                                                                  \
        GATE_INIT,                                                                                                     \
        {                                                                                                              \
            {                                                                                                          \
                0                                                                                                      \
            }                                                                                                          \
        }                                                                                                              \
    }
int act_park(struct scene *s); /* defers the reply, and stores the caller in the struct parked at arg */

/* Makes a call that is parked and then times out. Retries with a doubled timeout, because a call that expires in a busy
 * agent's mailbox is never handled. */
void act_abandon(mesh_node *node, const char *id, struct parked *p);

/* Returns the number after the first character of a process's id, which is not NUL-terminated. */
int agent_number_in_id(mesh_process *self);

#endif
