/* Calls of free functions (otp/spawn.h) by erpc, as they come over a link: past the services and their lock.
 *
 * The worker that reads a call runs the function, which answers at once, or gives it to a process or a task of this
 * very worker. A call is *open* from its SPAWN_REPLY, which goes out before the function runs, to its DOWN, which
 * whoever answers sends. Open calls stand in a table of the peer's, by the pid that the caller was told: so a caller
 * that gives up, and a link that ends, take them out, and an answer that comes then finds nobody.
 *
 * What is in no form that erpc.h reads, and what no free function is asked for, is left to the services. */
#ifndef JOIN_ASKS_H
#define JOIN_ASKS_H

#include "base/list.h"
#include "base/lock.h"
#include "otp/spawn.h"

enum { ASKS_MAX = 65536 }; /* open calls of a peer: more are system_limit */

struct asks_call;
struct join;
struct join_peer;
struct worker;

struct asks_place {
    struct asks_call *ask; /* NULL: unused */
    uint32_t next;         /* unused place, of one that is */
};

struct asks {
    struct spawn_asker asker; /* of the peer's calls; holds the peer for each that is answered later */

    struct spin lock; /* the rest */
    struct asks_place *places;
    uint32_t cap, count, unused; /* unused: the first place that is, if count < cap */
    uint64_t last;               /* how many calls there were */
    struct list timed;           /* those with a timeout, the same for all: the first is the oldest */
};

void asks_init(struct asks *asks);

/* A CONTROL_SPAWN or CONTROL_DEMONITOR of the peer. True: it was for here, and is dealt with. On the link's worker. */
bool asks_take(struct join_peer *p, struct worker *w, const struct control *c);

/* The link is down: nobody waits any more, and nothing more is taken. On the link's worker. */
void asks_close(struct join_peer *p);

/* Ends what is late. */
void asks_expire(struct join *j, uint64_t now_ns);

#endif
