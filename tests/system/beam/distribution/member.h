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
    uint64_t timed_out;                                /* ticks at which a step of global was overdue */
    char wanted[MEMBER_LINKS_MAX][NAME_MAX_BYTES + 1]; /* connects not yet made */
    size_t wanted_count;
    uint64_t last_pid;
    uint64_t later; /* the token of a call of mesh_test:later/1; 0: none */
    int64_t later_value;
    uint64_t casts;      /* calls of mesh_test:note/1 */
    uint64_t killed;     /* exit signals for the user's process */
    uint64_t done_token; /* the last request to global that ended */
    bool done_yes;
};

/* Registers with epmd, and listens. name: a literal. */
void member_start(struct member *m, const char *name, uint16_t epmd_port);

/* Leaves as a node should: the services are told first. */
void member_stop(struct member *m);

/* A connection from this side, made before it returns. */
void member_dial(struct member *m, const char *peer);
void member_disconnect(struct member *m, const char *peer);
bool member_is_connected(const struct member *m, const char *peer);

/* Serves for up to wait_ms, until something has happened. */
void member_serve(struct member *m, int wait_ms, int also);

/* beam_expect, while the members serve. */
void member_expect(struct member **members, size_t count, struct beam *beam, const char *expressions,
                   const char *wanted);

#endif
