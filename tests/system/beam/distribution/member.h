/* Minimal visible node for tests against a BEAM: only the services of src/net/otp, on blocking sockets and poll. */
#ifndef TESTS_SYSTEM_DISTRIBUTION_MEMBER_H
#define TESTS_SYSTEM_DISTRIBUTION_MEMBER_H

#include "net/otp/system.h"
#include "support/net/beam.h"
#include "support/net/link.h"

enum { MEMBER_LINKS_MAX = 8, MEMBER_FIRST_PID = 16, MEMBER_USER_PID = 8 };

struct member_link {
    bool up;
    bool closing;
    struct link link;
};

struct member {
    const char *name;
    uint16_t epmd_port;
    int listener;
    int registration;
    struct handshake_config config;
    struct member_link links[MEMBER_LINKS_MAX];
    struct system system;
    uint64_t timed_out;                                /* the number of ticks at which a step of global was overdue */
    char wanted[MEMBER_LINKS_MAX][NAME_MAX_BYTES + 1]; /* the peers that are still to be dialled */
    size_t wanted_count;
    uint64_t last_pid;
    uint64_t later; /* the token of a pending call of mesh_test:later/1, or 0 */
    int64_t later_value;
    uint64_t casts;      /* the number of calls of mesh_test:note/1 */
    uint64_t killed;     /* the number of exit signals to the user's process */
    uint64_t done_token; /* the token of the last request to global that has ended */
    bool done_yes;
};

/* Registers the node with epmd, and listens. `name` must be a string literal. */
void member_start(struct member *m, const char *name, uint16_t epmd_port);

/* Leaves the cluster in an orderly way, by notifying the services first. */
void member_stop(struct member *m);

/* Connects to a peer, and returns when the connection is made. */
void member_dial(struct member *m, const char *peer);
void member_disconnect(struct member *m, const char *peer);
bool member_is_connected(const struct member *m, const char *peer);

/* Serves the node's connections. Waits up to wait_ms for an event on them, or on the descriptor `also`. */
void member_serve(struct member *m, int wait_ms, int also);

/* Like beam_expect, but keeps serving the members while it waits. */
void member_expect(struct member **members, size_t count, struct beam *beam, const char *expressions,
                   const char *wanted);

#endif
