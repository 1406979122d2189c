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

/* Maximum of the option per_second. */
enum { DISCOVERY_PER_SECOND_MAX = 10000 };

/* The range of the intervals in options, unless an option documents its own. */
enum { DISCOVERY_INTERVAL_MIN_MS = 10, DISCOVERY_INTERVAL_MAX_MS = 3600000 };

struct discovery_env {
    struct uv_loop_s *loop; /* must stay valid until `stopped` */
    struct logger *logger;  /* NULL: nothing is logged */
    struct roster *roster;  /* receives the names with times from clock_now_ms, and supplies this node's name and random
                               numbers; valid until `stop` */
    mesh_bytes file;        /* from the strategy's `load`; valid until `start` returns */
    void *context;

    /* The roster or the status may have changed. Runs from uv_run and never after `stop`, which it may call. */
    void (*changed)(void *context);
};

struct discovery_status {
    size_t source;        /* the source's index in the roster */
    const char *dns_name; /* NULL unless the strategy queries DNS */
    bool is_pending;      /* a query of the first round has not ended */
    bool is_doubtful;     /* the latest attempt of a query has proved nothing (verdict_is_doubtful) */
    bool has_listed_own;  /* the source has listed this node's own name at least once */
    uint64_t empty_ms;    /* since when all queries have returned no name; 0: some query has not */
    uint64_t twin_ms;     /* when another machine last announced this node's name; 0: never */
    char twin[16];        /* that machine's IPv4 address */
};

#endif
