/* Lanes: the saves that the store thread has taken from the queue, by capability, and the choice of its next commit.
 *
 * The saves of a lane keep their order. A *turn* is what the thread commits before it looks at the queue again. A lane
 * that is alone gets a full batch in each turn. If several were used recently, a save waits for the running turn and
 * then for its own, so both must be short:
 *
 * - A lane may put at most the *quantum* into a turn, but always one save. The quantum is the *budget*, which adapts
 *   so that such a turn takes half as long again as a small commit. It is never less than twice the smallest recent
 *   demand of a lane, since capabilities that are all busy would gain nothing from smaller commits.
 * - A lane's *load* is the weight of its recent turns. One with at least half of the highest load is busy too, however
 *   short its queue, and allows a quantum of its load. If capabilities have the same callers, these would otherwise
 *   collect in the lanes that have fallen behind, and make the rest look quiet for good.
 * - A lane that is *idle* may come back. It limits the quantum too, but only so far that the others lose little.
 * - The lanes that fit into the quantum are *light*, and share one turn. The others are *heavy*, and get a turn each,
 *   by deficit round robin. The light ones go first, but never twice in a row.
 * - If the engine has limited room, a lane that has used up its share is *held* (base/containers/share.h).
 *
 * Mesh's own rows have a lane that takes turns too, but never limits the others. The functions read no clock and take
 * no lock. */
#ifndef STORE_LANES_H
#define STORE_LANES_H

#include "base/util/hash_table.h"
#include "base/util/list.h"
#include "store/store.h"

/* The *weight* of saves is their bytes plus STORE_SAVE_WEIGHT for each. It is the unit of quanta and budgets. */
enum { STORE_SAVE_WEIGHT = 256, STORE_BUDGET_MIN = 4 << 10, STORE_BUDGET_FIRST = 16 << 10 };

enum {
    STORE_LANES_MAX = 4096,     /* further capabilities share the lane of Mesh's own rows */
    STORE_LANE_IDLE_MS = 2000,  /* a lane is idle after this time without saves */
    STORE_LANE_KEPT_MS = 30000, /* and is removed after this one */
    STORE_LOAD_SAVES = 128,     /* loads are halved after this many saves for each lane */
    STORE_IDLE_BUDGETS = 16,    /* the largest quantum beside an idle lane */
    STORE_LANE_HOLD_MS = 1000, /* a held lane still commits a save at this interval, so that the store does not stall */
};

struct store_lane {
    struct hash_node hashed; /* first */
    struct list in_recent, in_waiting;
    mesh_bytes capability;
    struct store_save *first, **last;
    uint64_t count, bytes;   /* of those saves */
    uint64_t demand;         /* the weight that has waited here recently */
    int64_t debt;            /* the weight of its heavy turns, less a quantum for each round; positive: it waits */
    uint64_t addition;       /* the last one that had saves for it */
    uint64_t load, halvings; /* the load as of that number of halvings */
    uint64_t period, used;   /* the weight of its turns in that period */
    uint64_t active_ns, served_ns; /* its last addition or turn; its last turn */
    uint64_t since_ns;             /* none of its saves is older */
    uint64_t marked, mark_ns;      /* nor is any older than mark_ns, after the first `marked` */
};

struct store_lanes {
    uint64_t count;              /* of saves */
    struct hash_table by_name;   /* all lanes except `own` */
    struct list recent;          /* the same lanes, least recently active first */
    struct list waiting;         /* the lanes that have saves, in the order of their turns */
    struct store_lane own;       /* for reserved capabilities */
    bool overflows;              /* `own` has saves of other capabilities, so no lane is added until it is empty */
    bool owes_heavy_turn;        /* the last turn has passed over the heavy lanes */
    uint64_t additions;          /* calls of store_lanes_add */
    uint64_t top_load, halvings; /* the highest load of a lane; how often all loads were halved */
    uint64_t load_saves;         /* served since the last halving */
    uint64_t budget;
    uint64_t slow_turns; /* heavy ones in a row that took over twice as long as they should */
    struct store_small {
        uint64_t ns;             /* the time of a small turn; 0: unknown */
        bool is_median;          /* of small turns; otherwise it is estimated from larger ones */
    } small[2];                  /* for turns that only check versions, and for those that write */
    uint64_t room, period, used; /* a *period* lasts while the engine's room shrinks; the weight of its turns */
    struct store_turn {
        uint64_t began_ns; /* 0: it is not timed */
        uint64_t weight, quantum;
        bool is_heavy, writes;
    } turn; /* the latest */
};

struct store_turn_limits {
    uint64_t saves, bytes; /* of a batch; it ends with the save that reaches either */
    uint64_t room;         /* as store_engine.room returns it */
};

/* The lanes must not move in between, and must have no saves at the end. */
void store_lanes_init(struct store_lanes *lanes);
void store_lanes_fini(struct store_lanes *lanes);

/* Adds a list of saves, which may be NULL, and sets their `bytes`. None was enqueued before queued_ns. */
void store_lanes_add(struct store_lanes *lanes, struct store_save *saves, uint64_t queued_ns, uint64_t now_ns);

/* A shortcut for a list with a single save of the only lane, while nothing else waits. True: that save is the next turn
 * as it is, and needs none of the other calls. */
bool store_lanes_pass(struct store_lanes *lanes, struct store_save *saves, uint64_t queued_ns);

/* Whether several capabilities had saves recently, as of the last store_lanes_add. */
static inline bool store_lanes_compete(const struct store_lanes *lanes)
{
    return lanes->by_name.count > 1;
}

/* Removes and returns the saves of the next turn. NULL: no lane has saves, or all that have some are held. */
struct store_save *store_lanes_begin_turn(struct store_lanes *lanes, const struct store_turn_limits *limits,
                                          uint64_t now_ns);

/* Adapts the budget to the time of that turn. It is needed only while lanes compete. */
void store_lanes_end_turn(struct store_lanes *lanes, uint64_t now_ns);

/* Returns a time before which none of the saves was enqueued, or UINT64_MAX if there is none. */
uint64_t store_lanes_oldest_ns(const struct store_lanes *lanes);

typedef bool (*store_save_filter)(const struct store_save *save, const void *context);

/* Moves the matching saves of a list to *taken, and returns the list's new tail. */
struct store_save **store_extract_saves(struct store_save **list, store_save_filter matches, const void *context,
                                        struct store_save **taken);

/* The same for all lanes. matches NULL: all saves. */
void store_lanes_extract(struct store_lanes *lanes, store_save_filter matches, const void *context,
                         struct store_save **taken);

/* Part of store_check. */
const char *store_lanes_check(const struct store_lanes *lanes);

#endif
