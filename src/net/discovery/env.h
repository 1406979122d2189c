/* The environment that a discovery strategy gets from its owner (loop, logger and callbacks). */
#ifndef NET_DISCOVERY_ENV_H
#define NET_DISCOVERY_ENV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct limits;
struct logger;
struct uv_loop_s;

/* Default and maximum for the names that one strategy reports per second. */
enum { DISCOVERY_PER_SECOND = 32, DISCOVERY_PER_SECOND_MAX = 10000 };

/* The range of the intervals in options, unless an option documents its own. */
enum { DISCOVERY_INTERVAL_MIN_MS = 10, DISCOVERY_INTERVAL_MAX_MS = 3600000 };

/* The callbacks run on the loop's thread, from uv_run, and never after `stop`; seen and gone may call `stop`. Names are
 * valid node names (node_name.h), and live until the callback returns. */
struct discovery_env {
    struct uv_loop_s *loop; /* must stay valid until `stopped` */
    struct logger *logger;  /* NULL: nothing is logged */
    struct limits *limits;  /* NULL: nothing is counted */
    const char *node;       /* this node's full name; copied; never reported */
    void *context;          /* first argument of the callbacks */

    /* Whether the node is linked. May be called with any name. */
    bool (*connected)(void *context, const char *node);

    /* The node should be dialled. Repeated with back-off while it is not connected. */
    void (*seen)(void *context, const char *node);

    /* The node is neither listed nor connected, and is not reported until it is listed again. A node that was connected
     * may never have been reported by `seen`. May be NULL. */
    void (*gone)(void *context, const char *node);

    /* Called once, when the first round of queries is answered and its nodes are reported, or immediately for a source
     * without queries. May be NULL. */
    void (*ready)(void *context);

    /* 64 random bits, for jitter and intervals (not for keys). NULL: the kernel's generator. */
    uint64_t (*random)(void *context);
};

#endif
