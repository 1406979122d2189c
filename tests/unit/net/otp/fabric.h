/* Simulated cluster for tests of src/net/otp, with in-memory queues as connections and a manual clock. Messages pass
 * through the wire codec. A node without services is scripted by the test, and its incoming messages are recorded as
 * text. */
#ifndef TESTS_UNIT_OTP_FABRIC_H
#define TESTS_UNIT_OTP_FABRIC_H

#include <mesh.h>

#include "net/distribution/codec/flags.h"
#include "net/otp/system.h"
#include "support/check.h"

enum { FABRIC_NODES_MAX = 8, FABRIC_FIRST_PID = 16, FABRIC_USER_PID = 8, FABRIC_HEARD_MAX = 64 };

struct fabric;

struct packet {
    struct packet *next;
    mesh_buf bytes;
};

struct fabric_node {
    struct fabric *fabric;
    const char *name;
    uint32_t creation;
    bool alive;
    bool scripted;
    bool is_hidden; /* Whether the node is hidden. Set it before the node is linked. */
    /* Whether this is a C node. Otherwise it acts as a BEAM, which knows no C nodes. Set it before the node is
     * linked. */
    bool is_mesh;
    struct system system;
    bool linked[FABRIC_NODES_MAX];
    struct packet *queue[FABRIC_NODES_MAX]; /* Per sender, the packets in transit to this node. */
    struct packet *last[FABRIC_NODES_MAX];  /* The last packet of each queue that is not empty. */
    bool wants[FABRIC_NODES_MAX];           /* Per peer, whether this node has asked to connect. */
    bool parts[FABRIC_NODES_MAX];           /* Per peer, whether this node has asked to disconnect. */
    bool refuses;                           /* Attempts to connect to this node fail. */
    bool slow;                              /* Attempts to connect to this node stay pending. */
    uint64_t last_pid;
    uint64_t done, done_yes; /* The numbers of requests that have ended, and that ended with `yes`. */
    uint64_t killed;         /* The number of exit signals for this node's processes. */
    uint64_t timed_out;      /* The number of ticks at which a step of global was overdue. */
    uint64_t outcomes;       /* The number of calls of t:outcome/1. */
    uint64_t later;          /* The token of the last call of t:later/0. */
    /* For a scripted node, the kind and text of each message that it has received. For other nodes, the messages that
     * were delivered to their processes. */
    char *heard[FABRIC_HEARD_MAX];
    size_t heard_count;
};

struct fabric {
    uint64_t now_ms;
    uint64_t random;
    struct fabric_node nodes[FABRIC_NODES_MAX];
    size_t count;
    struct limits *limits; /* The limit counters, which all nodes share. */
    bool overlapping;      /* The value of system_config.overlapping for nodes that start from now on. */
};

void fabric_init(struct fabric *f, uint64_t seed);
void fabric_fini(struct fabric *f);

/* Starts or restarts a node, and returns its number. `name` must be a string literal. */
size_t fabric_start(struct fabric *f, const char *name, bool scripted);

/* Stops a node, by an orderly shutdown or by a crash, and closes its connections. */
void fabric_stop(struct fabric *f, size_t node, bool crash);

void fabric_link(struct fabric *f, size_t a, size_t b);
void fabric_cut(struct fabric *f, size_t a, size_t b);

/* Delivers packets, choosing among the connections at random, until none is in transit. */
void fabric_settle(struct fabric *f);

/* Advances the clock by `ms`, and calls fabric_settle every 100 ms. */
void fabric_pass(struct fabric *f, uint64_t ms);

/* These send from a scripted node: fabric_say sends `message` to a registered name and frees it, and fabric_control
 * sends a control message. */
void fabric_say(struct fabric *f, size_t script, size_t to, const char *name, int built, mesh_buf *message);
void fabric_control(struct fabric *f, size_t script, size_t to, const struct control *c);

/* Returns the oldest message that the node has received, as text, or "" if there is none. fabric_forget removes it. */
const char *fabric_heard(struct fabric_node *node);
void fabric_forget(struct fabric_node *node);
void fabric_forget_all(struct fabric_node *node);

/* These write a pid or a reference of the node to `buf`, which they initialise, and return it. */
mesh_term fabric_pid(const struct fabric_node *node, uint64_t number, mesh_buf *buf);
mesh_term fabric_ref(const struct fabric_node *node, uint32_t number, mesh_buf *buf);

#endif
