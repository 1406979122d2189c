/* A lane holds the saves of one capability that the store thread has taken from the queue. The lanes decide which saves
 * go into the thread's next commit.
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
    STORE_LANE_KEPT_MS = 30000, /* a lane is removed after this time without saves */
    STORE_LOAD_SAVES = 128,     /* loads are halved after this many saves for each lane */
    STORE_IDLE_BUDGETS = 16,    /* the largest quantum while another lane is idle, in budgets */
    STORE_LANE_HOLD_MS = 1000, /* a held lane still commits a save at this interval, so that the store does not stall */
};

struct store_lane {
    struct hash_node hashed; /* must be the first member */
    struct list in_recent, in_waiting;
    mesh_bytes capability;
    struct store_save *first, **last;
    uint64_t count, bytes; /* the number and size of the lane's saves */
    uint64_t demand;       /* the weight of the saves that have waited in this lane recently */
    /* The weight of the lane's heavy turns, less one quantum for each round. While it is positive, the lane waits. */
    int64_t debt;
    uint64_t addition;             /* the last call of store_lanes_add (see `additions`) that had saves for the lane */
    uint64_t load, halvings;       /* the lane's load, as of that number of halvings */
    uint64_t period, used;         /* `used` is the weight of the lane's turns in the period `period` */
    uint64_t active_ns, served_ns; /* the time of the lane's last addition or turn, and that of its last turn */
    uint64_t since_ns;             /* none of the lane's saves was enqueued before this time */
    uint64_t marked, mark_ns;      /* the saves after the first `marked` were not enqueued before mark_ns */
};

struct store_lanes {
    uint64_t count;              /* the number of saves in all lanes */
    struct hash_table by_name;   /* all lanes except `own` */
    struct list recent;          /* the same lanes, least recently active first */
    struct list waiting;         /* the lanes that have saves, in the order of their turns */
    struct store_lane own;       /* the lane of Mesh's own, reserved capabilities */
    bool overflows;              /* `own` has saves of other capabilities, so no lane is added until it is empty */
    bool owes_heavy_turn;        /* the last turn has passed over the heavy lanes */
    uint64_t additions;          /* the number of calls of store_lanes_add */
    uint64_t top_load, halvings; /* the highest load of any lane, and how often all loads were halved */
    uint64_t load_saves;         /* the number of saves that were served since the last halving */
    uint64_t budget;
    uint64_t slow_turns; /* the number of heavy turns in a row that took over twice as long as they should */
    struct store_small {
        uint64_t ns;    /* the time that a small turn takes; 0 if unknown */
        bool is_median; /* ns is the median of small turns; otherwise it is estimated from larger ones */
    } small[2];         /* [0] for turns that only check versions, [1] for those that write */
    /* The engine's last reported room, the number of the current *period*, and the weight of the turns in it. A period
     * lasts while the room shrinks. */
    uint64_t room, period, used;
    struct store_turn {
        uint64_t began_ns; /* 0 if the turn is not timed */
        uint64_t weight, quantum;
        bool is_heavy, writes;
    } turn; /* the latest turn */
};

struct store_turn_limits {
    uint64_t saves, bytes; /* a batch ends with the save that reaches either limit */
    uint64_t room;         /* the result of store_engine.room */
};

/* The struct must not move between these two calls, and must have no saves at the second. */
void store_lanes_init(struct store_lanes *lanes);
void store_lanes_fini(struct store_lanes *lanes);

/* Adds a list of saves, which may be NULL, and sets their `bytes`. No save in the list was enqueued before
 * queued_ns. */
void store_lanes_add(struct store_lanes *lanes, struct store_save *saves, uint64_t queued_ns, uint64_t now_ns);

/* A shortcut for a list with a single save of the only lane, while nothing else waits. If it returns true, that save is
 * the next turn as it is, and needs none of the other calls. */
bool store_lanes_pass(struct store_lanes *lanes, struct store_save *saves, uint64_t queued_ns);

/* Whether several capabilities had saves recently, as of the last store_lanes_add. */
static inline bool store_lanes_compete(const struct store_lanes *lanes)
{
    return lanes->by_name.count > 1;
}

/* Removes and returns the saves of the next turn. Returns NULL if no lane has saves, or all that have some are held. */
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

/* Like store_extract_saves, for all lanes. If `matches` is NULL, all saves are moved. */
void store_lanes_extract(struct store_lanes *lanes, store_save_filter matches, const void *context,
                         struct store_save **taken);

/* Checks the invariants of the lanes for store_check. */
const char *store_lanes_check(const struct store_lanes *lanes);

#endif
