/* Test fixture for one node: a runtime, its net (connections), and a record of the net's events. Several can run in one
 * program, on a private epmd port. Every wait is for an event, and fails after PARTY_TIMEOUT_MS. */
#ifndef TESTS_UNIT_DISTRIBUTION_PARTY_H
#define TESTS_UNIT_DISTRIBUTION_PARTY_H

#include <pthread.h>

#include <mesh.h>

#include "net/distribution/net.h"
#include "support/port.h"

enum { PARTY_TIMEOUT_MS = 60000, PARTY_SENDERS = 4, PARTY_EVENTS_MAX = 8192 };

struct party {
    mesh_node *node;
    struct net *net;
    char name[64];
    bool holds;      /* while set, the `message` callback blocks; guarded by `lock` */
    bool waits_long; /* reports each message as a slow reply (net_note_slow_reply); guarded by `lock` */

    pthread_mutex_t lock; /* guards all fields below */
    pthread_cond_t changed;
    char events[PARTY_EVENTS_MAX]; /* u: up, m: the first message since then, d: down, f: dial failed */
    size_t event_count;
    int ups, downs, failures;
    uint64_t messages;
    int expected;                /* the number of messages that began with party_expects */
    char behind[16];             /* the rest of the last such message; "bad" is refused */
    int skipped;                 /* the number of messages that were too large */
    char left[64];               /* the part that was kept of the last such message */
    int64_t last[PARTY_SENDERS]; /* the last number from each sender; numbers must arrive in order */
    size_t large;                /* the size of the last binary, in bytes */
    uint64_t disorder;
    uint32_t creation; /* the creation of the last peer */
    struct net_reason reason;
    int registered_again;
    int renewed, unusable; /* changed TLS certificates that were accepted, and that were not */
    int paused;
};

/* A prefix that marks messages which are not to be decoded, or NULL. It applies to links that come up from now on. */
extern const char *party_expects;

/* The number of workers of the nodes that start from now on. With 0, tests/support/workers.h decides. */
extern uint32_t party_workers;

/* Also receives the log messages of all nodes, unless it is NULL. Set it before the first node starts. */
extern mesh_log_fn party_log;

/* Starts a node, and returns the result of net_create. The options name, cookie ("mesh") and epmd_address ("127.0.0.1")
 * are filled in. */
int party_try(struct party *p, const char *name, const struct net_options *options);
void party_start(struct party *p, const char *name, const struct net_options *options);
void party_stop(struct party *p);

/* Sets `holds`. A frozen node blocks in its next message until it is thawed. */
void party_set_frozen(struct party *p, bool frozen);

/* Waits until *count, which is a field of p, is at least n. */
void party_await(struct party *p, const int *count, int n);
void party_await_messages(struct party *p, uint64_t n);

/* These read the party's current values. `count` points to a field of p. */
int party_count(struct party *p, const int *count);
struct net_reason party_reason(struct party *p);
uint32_t party_peer_creation(struct party *p);
struct net_stats party_stats(struct party *p);

/* Returns the link to the named node, with a reference held for the caller. */
struct net_link *party_link(struct party *p, const char *name);

/* Dials the other party until the link is up. */
void party_connect(struct party *p, struct party *to);

/* These send a number, or the binary in `block`, to the registered name x. */
int party_send(struct party *p, struct net_link *link, int64_t sender, int64_t number, uint32_t wait_ms);
int party_send_packed(struct party *p, struct net_link *link, struct worker *w, int64_t sender, int64_t number);
int party_send_bytes(struct party *p, struct net_link *link, int64_t sender, struct block *block, uint32_t wait_ms);

/* Returns a block with one reference, which holds a binary term of len bytes. */
struct block *party_binary(size_t len);

uint64_t party_now_ms(void);

/* Returns this incarnation's creation, which comes from epmd or is a random number of at least 4. */
uint32_t net_creation(const struct net *net);
uint16_t net_port(const struct net *net);

#endif
