/* The environment that a discovery strategy gets from its owner, and the status that it reports back. */
#ifndef NET_DISCOVERY_ENV_H
#define NET_DISCOVERY_ENV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct logger;
struct roster;
struct uv_loop_s;

/* The highest value of the option per_second, which limits a strategy's dials. */
enum { DISCOVERY_PER_SECOND_MAX = 10000 };

/* The range of the intervals in options, unless an option documents its own. */
enum { DISCOVERY_INTERVAL_MIN_MS = 10, DISCOVERY_INTERVAL_MAX_MS = 3600000 };

struct discovery_env {
    struct uv_loop_s *loop; /* must stay valid until the `stopped` callback of discovery_stop */
    struct logger *logger;  /* may be NULL, and then nothing is logged */
    struct roster *roster;  /* receives the discovered names, with times from clock_now_ms, and supplies this node's
                               name and random numbers; must stay valid until discovery_stop */
    mesh_bytes file;        /* the contents that the strategy's `load` has read; valid until `start` returns */
    void *context;

    /* Called when the roster or the status may have changed. It runs from uv_run and never after discovery_stop, which
     * it may call. */
    void (*changed)(void *context);
};

struct discovery_status {
    size_t source;        /* the source's index in the roster */
    const char *dns_name; /* the DNS name that the strategy queries; NULL if it does not use DNS */
    bool is_pending;      /* the first round of queries has not ended yet */
    bool is_doubtful;     /* a query's last attempt failed in a way that says nothing about the nodes */
    bool has_listed_own;  /* the source has listed this node's own name at least once */
    uint64_t empty_ms;    /* when all queries began to return no names; 0 while some query fails or has a name */
    uint64_t twin_ms;     /* when another machine last announced this node's name; 0: never */
    char twin[16];        /* the IPv4 address of the machine that announced this node's name */
};

#endif
