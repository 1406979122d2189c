/* The lanes of a store, and their turns: see lanes.h. The store thread runs this without the store's lock. Other
 * threads run it with that lock, and only during a commit. */
#include "store/lanes.h"

#include <assert.h>
#include <stdlib.h>

#include "base/containers/share.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"

static uint64_t store_lane_weight(const struct store_lane *lane)
{
    return lane->bytes + lane->count * STORE_SAVE_WEIGHT;
}

static uint64_t store_save_weight(const struct store_save *save)
{
    return (uint64_t)save->bytes + STORE_SAVE_WEIGHT;
}

/* ---- The set of lanes ---- */

void store_lanes_init(struct store_lanes *lanes)
{
    *lanes = (struct store_lanes){.own.last = &lanes->own.first, .budget = STORE_BUDGET_FIRST};
    list_init(&lanes->recent);
    list_init(&lanes->waiting);
}

void store_lanes_fini(struct store_lanes *lanes)
{
    assert(lanes->count == 0);
    hash_table_fini(&lanes->by_name, NULL);
    LIST_FOR_EACH_SAFE (struct store_lane, lane, &lanes->recent, in_recent)
        free(lane);
}

/* Creates the lane of a capability. Returns NULL if there are STORE_LANES_MAX already, or if memory runs out. */
static struct store_lane *store_lanes_create(struct store_lanes *lanes, mesh_bytes capability, uint64_t hash)
{
    struct store_lane *lane = lanes->by_name.count < STORE_LANES_MAX ? malloc(sizeof *lane + capability.len) : NULL;
    if (lane == NULL)
        return NULL;
    uint8_t *name = (uint8_t *)(lane + 1);
    *lane = (struct store_lane){.hashed.hash = hash, .capability = bytes_pack(&name, capability), .last = &lane->first};
    if (!hash_table_add(&lanes->by_name, &lane->hashed)) {
        free(lane);
        return NULL;
    }
    list_append(&lanes->recent, &lane->in_recent);
    return lane;
}

/* Returns the lane for a capability, and creates it if necessary. The hash needs no secret key, since the program names
 * its capabilities, and their number is limited. */
static struct store_lane *store_lanes_find(struct store_lanes *lanes, mesh_bytes capability)
{
    struct store_lane *newest =
        list_element(&lanes->recent, lanes->recent.prev, offsetof(struct store_lane, in_recent));
    if (newest != NULL && bytes_equal(newest->capability, capability))
        return newest;
    if (store_is_reserved(capability))
        return &lanes->own;
    const uint64_t hash = siphash13((struct siphash_key){0}, capability.data, capability.len);
    for (struct hash_node *n = hash_table_find(&lanes->by_name, hash); n != NULL; n = hash_table_find_next(n))
        if (bytes_equal(((struct store_lane *)n)->capability, capability))
            return (struct store_lane *)n;
    const bool may_create = !lanes->overflows || lanes->own.count == 0;
    struct store_lane *lane = may_create ? store_lanes_create(lanes, capability, hash) : NULL;
    lanes->overflows = lane == NULL;
    return lane != NULL ? lane : &lanes->own;
}

static void store_lanes_touch(struct store_lanes *lanes, struct store_lane *lane, uint64_t now_ns)
{
    lane->active_ns = now_ns;
    if (lane == &lanes->own || lanes->recent.prev == &lane->in_recent)
        return;
    list_unlink(&lane->in_recent);
    list_append(&lanes->recent, &lane->in_recent);
}

static void store_lanes_remove_idle(struct store_lanes *lanes, uint64_t now_ns)
{
    LIST_FOR_EACH_SAFE (struct store_lane, lane, &lanes->recent, in_recent) {
        if (now_ns < lane->active_ns + STORE_LANE_KEPT_MS * NS_PER_MS)
            return;
        if (lane->count > 0)
            continue;
        hash_table_remove(&lanes->by_name, &lane->hashed);
        list_unlink(&lane->in_recent);
        free(lane);
    }
}

/* ---- Adding and removing saves ---- */

static uint32_t store_measure_save(const struct store_save *save)
{
    uint64_t bytes = save->of.id.len;
    for (uint32_t i = 0; i < save->row_count; i++)
        bytes += save->rows[i].name.len + save->rows[i].value.len;
    return (uint32_t)min_u64(bytes, UINT32_MAX);
}

/* Appends to a lane the leading saves of a list that point to the same capability name. Returns the rest of the
 * list. */
static struct store_save *store_lanes_append(struct store_lanes *lanes, struct store_lane *lane,
                                             struct store_save *save)
{
    const mesh_bytes name = save->of.capability;
    struct store_save **last = lane->last;
    uint64_t count = 0, bytes = 0;
    *last = save;
    do {
        path_fetch_lines(save, 6); /* another core has written the save, and its state usually follows it */
        __builtin_prefetch(save->of.id.data);
        bytes += save->bytes = store_measure_save(save);
        count++;
        last = &save->next;
        save = save->next;
    } while (save != NULL && save->of.capability.data == name.data && save->of.capability.len == name.len);
    *last = NULL;
    lane->last = last;
    lane->bytes += bytes;
    lane->count += count;
    lanes->count += count;
    return save;
}

void store_lanes_add(struct store_lanes *lanes, struct store_save *saves, uint64_t queued_ns, uint64_t now_ns)
{
    lanes->additions++;
    while (saves != NULL) {
        struct store_lane *lane = store_lanes_find(lanes, saves->of.capability);
        if (lane->count == 0) {
            list_append(&lanes->waiting, &lane->in_waiting);
            lane->since_ns = lane->mark_ns = queued_ns;
            lane->marked = 0;
        }
        saves = store_lanes_append(lanes, lane, saves);
        const uint64_t decay = lane->addition != lanes->additions ? lane->demand / 4 : 0;
        lane->demand = max_u64(lane->demand - decay, store_lane_weight(lane));
        lane->addition = lanes->additions;
        store_lanes_touch(lanes, lane, now_ns);
    }
    store_lanes_remove_idle(lanes, now_ns);
}

bool store_lanes_pass(struct store_lanes *lanes, struct store_save *saves, uint64_t queued_ns)
{
    if (saves == NULL || saves->next != NULL || lanes->count > 0 || lanes->by_name.count != 1)
        return false;
    struct store_lane *lane = container_of(lanes->recent.next, struct store_lane, in_recent);
    if (!bytes_equal(lane->capability, saves->of.capability))
        return false;
    saves->bytes = store_measure_save(saves);
    lane->demand = store_save_weight(saves);
    lane->active_ns = queued_ns;
    return true;
}

/* Counts saves that have been unlinked from a lane. */
static void store_lanes_deduct(struct store_lanes *lanes, struct store_lane *lane, uint64_t count, uint64_t bytes)
{
    assert(count <= lane->count && bytes <= lane->bytes);
    lanes->count -= count;
    lane->count -= count;
    lane->bytes -= bytes;
    if (lane->count > 0)
        return;
    lane->last = &lane->first;
    list_unlink(&lane->in_waiting);
}

struct store_save **store_extract_saves(struct store_save **list, store_save_filter matches, const void *context,
                                        struct store_save **taken)
{
    for (struct store_save *save; (save = *list) != NULL;) {
        if (matches != NULL && !matches(save, context)) {
            list = &save->next;
            continue;
        }
        *list = save->next;
        save->next = *taken;
        *taken = save;
    }
    return list;
}

void store_lanes_extract(struct store_lanes *lanes, store_save_filter matches, const void *context,
                         struct store_save **taken)
{
    LIST_FOR_EACH_SAFE (struct store_lane, lane, &lanes->waiting, in_waiting) {
        const struct store_save *before = *taken;
        uint64_t count = 0, bytes = 0;
        lane->last = store_extract_saves(&lane->first, matches, context, taken);
        for (const struct store_save *save = *taken; save != before; save = save->next, count++)
            bytes += save->bytes;
        store_lanes_deduct(lanes, lane, count, bytes);
    }
}

uint64_t store_lanes_oldest_ns(const struct store_lanes *lanes)
{
    uint64_t ns = UINT64_MAX;
    LIST_FOR_EACH (const struct store_lane, lane, &lanes->waiting, in_waiting)
        ns = min_u64(ns, lane->since_ns);
    return ns;
}

/* ---- Turns ---- */

/* A turn whose saves are being chosen. */
struct store_choice {
    struct store_turn_limits limits;
    uint64_t quantum, now_ns;
    struct store_save *first, **last;
    uint64_t count, bytes;
};

static const struct store_lane *store_lane_if_active(const struct list *link, uint64_t now_ns)
{
    const struct store_lane *lane = container_of(link, const struct store_lane, in_recent);
    return now_ns < lane->active_ns + STORE_LANE_IDLE_MS * NS_PER_MS ? lane : NULL;
}

static uint64_t store_lane_load(const struct store_lanes *lanes, const struct store_lane *lane)
{
    return lane->load >> min_u64(lanes->halvings - lane->halvings, 63);
}

static void store_lanes_add_load(struct store_lanes *lanes, struct store_lane *lane, uint64_t count, uint64_t weight)
{
    if (lane == &lanes->own)
        return;
    lane->load = store_lane_load(lanes, lane) + weight;
    lane->halvings = lanes->halvings;
    lanes->top_load = max_u64(lanes->top_load, lane->load);
    lanes->load_saves += count;
}

static void store_lanes_age_loads(struct store_lanes *lanes)
{
    if (lanes->load_saves < STORE_LOAD_SAVES * (uint64_t)lanes->by_name.count)
        return;
    lanes->load_saves = 0;
    lanes->halvings++;
    lanes->top_load /= 2;
}

/* Returns the largest turn of another lane that this one can afford to wait for. If that turn has twice this lane's
 * demand, both turns together take at most three times as long as its own. */
static uint64_t store_lane_tolerance(const struct store_lanes *lanes, const struct store_lane *lane)
{
    const uint64_t load = store_lane_load(lanes, lane);
    return max_u64(2 * lane->demand, 2 * load >= lanes->top_load ? load : 0);
}

static uint64_t store_lanes_quantum(const struct store_lanes *lanes, uint64_t now_ns)
{
    if (!store_lanes_compete(lanes))
        return UINT64_MAX;
    const bool has_idle = store_lane_if_active(lanes->recent.next, now_ns) == NULL;
    uint64_t least = has_idle ? STORE_IDLE_BUDGETS * lanes->budget : UINT64_MAX;
    for (const struct list *at = lanes->recent.prev; at != &lanes->recent && least > lanes->budget; at = at->prev) {
        const struct store_lane *lane = store_lane_if_active(at, now_ns);
        if (lane == NULL)
            break;
        least = min_u64(least, store_lane_tolerance(lanes, lane));
    }
    return max_u64(least, lanes->budget);
}

/* Whether a lane has used up its share of the engine's room. One that has used no more than the average may always go
 * on, however little room the others have left. */
static bool store_lane_exceeds_share(const struct store_lanes *lanes, const struct store_lane *lane,
                                     const struct store_choice *choice)
{
    if (lanes->room == UINT64_MAX || lane == &lanes->own || lane->period != lanes->period)
        return false;
    const uint64_t next = min_u64(store_lane_weight(lane), max_u64(choice->quantum, store_save_weight(lane->first)));
    return lane->used > lanes->used / lanes->by_name.count && !share_has_room(lane->used + next, next, lanes->room);
}

static bool store_lane_is_light(const struct store_lanes *lanes, const struct store_lane *lane,
                                const struct store_choice *choice)
{
    return store_lane_weight(lane) <= choice->quantum && lane->count <= choice->limits.saves &&
           lane->bytes <= choice->limits.bytes && !store_lane_exceeds_share(lanes, lane, choice);
}

static bool store_lane_is_held(const struct store_lanes *lanes, const struct store_lane *lane,
                               const struct store_choice *choice)
{
    return store_lane_exceeds_share(lanes, lane, choice) &&
           choice->now_ns < lane->served_ns + STORE_LANE_HOLD_MS * NS_PER_MS;
}

/* Moves the first `count` saves of a lane, which end at the link `last`, into the turn. Returns their weight. */
static uint64_t store_lanes_serve(struct store_lanes *lanes, struct store_lane *lane, struct store_choice *choice,
                                  struct store_save **last, uint64_t count, uint64_t bytes)
{
    const uint64_t weight = bytes + count * STORE_SAVE_WEIGHT;
    *choice->last = lane->first;
    choice->last = last;
    choice->count += count;
    choice->bytes += bytes;
    lane->first = *last;
    *last = NULL;
    store_lanes_deduct(lanes, lane, count, bytes);
    if (count < lane->marked) {
        lane->marked -= count;
    } else {
        lane->since_ns = lane->mark_ns;
        lane->marked = lane->count;
        lane->mark_ns = choice->now_ns;
    }
    lane->used = (lane->period == lanes->period ? lane->used : 0) + weight;
    lane->period = lanes->period;
    lanes->used += weight;
    lane->served_ns = choice->now_ns;
    store_lanes_add_load(lanes, lane, count, weight);
    store_lanes_touch(lanes, lane, choice->now_ns);
    return weight;
}

static void store_lanes_choose_light(struct store_lanes *lanes, struct store_choice *choice)
{
    LIST_FOR_EACH_SAFE (struct store_lane, lane, &lanes->waiting, in_waiting) {
        if (choice->count >= choice->limits.saves || choice->bytes >= choice->limits.bytes)
            return;
        if (store_lane_is_light(lanes, lane, choice))
            (void)store_lanes_serve(lanes, lane, choice, lane->last, lane->count, lane->bytes);
    }
}

/* Returns the heavy lane whose turn it is, or NULL. A lane stays in front after its turn, so it falls behind those that
 * arrive meanwhile. The loop takes at most as many rounds as there were quanta in a past turn. */
static struct store_lane *store_lanes_next_heavy(struct store_lanes *lanes, const struct store_choice *choice)
{
    struct list heavy;
    struct store_lane *next;
    list_init(&heavy);
    LIST_FOR_EACH_SAFE (struct store_lane, lane, &lanes->waiting, in_waiting)
        if (!store_lane_is_light(lanes, lane, choice) && !store_lane_is_held(lanes, lane, choice)) {
            list_unlink(&lane->in_waiting);
            list_append(&heavy, &lane->in_waiting);
        }
    while ((next = LIST_AFTER(&heavy, &heavy, struct store_lane, in_waiting)) != NULL && next->debt > 0) {
        next->debt -= (int64_t)min_u64(choice->quantum, STORE_BATCH_BYTES);
        list_unlink(&next->in_waiting);
        list_append(&heavy, &next->in_waiting);
    }
    list_prepend_all(&lanes->waiting, &heavy);
    return next;
}

static bool store_lanes_choose_heavy(struct store_lanes *lanes, struct store_choice *choice)
{
    struct store_lane *lane = store_lanes_next_heavy(lanes, choice);
    if (lane == NULL)
        return false;
    const uint64_t most = store_lane_exceeds_share(lanes, lane, choice) ? 1 : choice->limits.saves;
    struct store_save *end = lane->first;
    uint64_t count = 1, bytes = end->bytes;
    for (; end->next != NULL && count < most && bytes < choice->limits.bytes; count++) {
        if (bytes + count * STORE_SAVE_WEIGHT + store_save_weight(end->next) > choice->quantum)
            break;
        end = end->next;
        bytes += end->bytes;
    }
    const uint64_t weight = store_lanes_serve(lanes, lane, choice, &end->next, count, bytes);
    /* A lane that is alone runs up no debt, and only gives way to a newcomer. */
    lane->debt = store_lanes_compete(lanes) ? lane->debt + (int64_t)weight : 1;
    return true;
}

static bool store_has_writes(const struct store_save *save)
{
    while (save != NULL && save->row_count == 0)
        save = save->next;
    return save != NULL;
}

struct store_save *store_lanes_begin_turn(struct store_lanes *lanes, const struct store_turn_limits *limits,
                                          uint64_t now_ns)
{
    struct store_choice choice = {*limits, store_lanes_quantum(lanes, now_ns), now_ns, .last = &choice.first};
    if (limits->room > lanes->room || limits->room == UINT64_MAX) {
        lanes->period++;
        lanes->used = 0;
    }
    lanes->room = limits->room;
    store_lanes_age_loads(lanes);
    if (!lanes->owes_heavy_turn)
        store_lanes_choose_light(lanes, &choice);
    const bool is_heavy = choice.first == NULL && store_lanes_choose_heavy(lanes, &choice);
    if (choice.first == NULL && lanes->owes_heavy_turn)
        store_lanes_choose_light(lanes, &choice);
    lanes->owes_heavy_turn = !is_heavy && lanes->count > 0;
    const bool is_timed =
        choice.first != NULL && store_lanes_compete(lanes) && choice.quantum < STORE_IDLE_BUDGETS * lanes->budget;
    lanes->turn = (struct store_turn){.began_ns = is_timed ? now_ns : 0,
                                      .weight = choice.bytes + choice.count * STORE_SAVE_WEIGHT,
                                      .quantum = choice.quantum,
                                      .is_heavy = is_heavy,
                                      .writes = is_timed && store_has_writes(choice.first)};
    return choice.first;
}

/* Updates two estimates: the time of a small turn, and the budget. Both move in steps of a sixteenth, so each settles
 * where half of the turns are slower, and a single slow commit changes little. Only a series of very slow turns cuts
 * the budget faster, since a busy machine has many such turns of any size. Only turns far below the budget count as
 * small, or each estimate would raise the other. */
void store_lanes_end_turn(struct store_lanes *lanes, uint64_t now_ns)
{
    const struct store_turn *turn = &lanes->turn;
    if (turn->began_ns == 0 || now_ns <= turn->began_ns)
        return;
    const uint64_t took_ns = now_ns - turn->began_ns, budget = lanes->budget;
    struct store_small *small = &lanes->small[turn->writes];
    const bool is_small = !turn->is_heavy && turn->weight <= max_u64(budget / 4, STORE_BUDGET_MIN);
    if (!small->is_median)
        small->ns = small->ns == 0 ? took_ns : min_u64(small->ns, 2 * took_ns);
    if (is_small)
        *small =
            (struct store_small){took_ns < small->ns ? small->ns - small->ns / 16 : small->ns + small->ns / 16, true};
    if (!turn->is_heavy)
        return;
    const uint64_t aim_ns = small->ns + small->ns / 2;
    lanes->slow_turns = took_ns > 2 * aim_ns ? lanes->slow_turns + 1 : 0;
    if (took_ns > aim_ns)
        lanes->budget = max_u64(budget - budget / (lanes->slow_turns > 3 ? 4 : 16), STORE_BUDGET_MIN);
    else if (budget < 2 * turn->weight)
        lanes->budget = min_u64(budget + budget / 16, STORE_BATCH_BYTES);
}

/* ---- Invariants ---- */

static const char *store_lane_check(const struct store_lanes *lanes, const struct store_lane *lane)
{
    uint64_t count = 0, bytes = 0;
    struct store_save *const *link = &lane->first;
    for (; *link != NULL && count <= lane->count; link = &(*link)->next, count++) {
        if (lane != &lanes->own && !bytes_equal((*link)->of.capability, lane->capability))
            return "lanes: a save is in the lane of its capability";
        bytes += (*link)->bytes;
    }
    if (count == 0 || count != lane->count || bytes != lane->bytes || link != lane->last)
        return "lanes: a waiting lane has saves, and knows their number, bytes and tail";
    return NULL;
}

const char *store_lanes_check(const struct store_lanes *lanes)
{
    uint64_t count = 0;
    if (lanes->budget < STORE_BUDGET_MIN || lanes->budget > STORE_BATCH_BYTES || lanes->by_name.count > STORE_LANES_MAX)
        return "lanes: the budget and the number of lanes stay within their limits";
    LIST_FOR_EACH (const struct store_lane, lane, &lanes->waiting, in_waiting) {
        const char *violated = lanes->count <= STORE_CHECK_MAX ? store_lane_check(lanes, lane) : NULL;
        if (violated != NULL)
            return violated;
        count += lane->count;
    }
    return count == lanes->count ? NULL : "lanes: `count` counts the saves of the waiting lanes";
}
