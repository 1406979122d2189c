/* The mesh_admin functions find (ids by prefix), running (ids of a module) and largest (processes by size). They scan
 * the node's processes on a helper thread. There is no index, so they cost nothing until called. */
#include <string.h>

#include "actor/durable/durable.h"
#include "actor/inspect/process_scan.h"
#include "actor/live/clients.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/routing/route.h"
#include "actor/state/snapshots.h"
#include "actor/state/state.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "node/admin/jobs.h"
#include "node/admin/live_process.h"
#include "node/admin/view.h"

/* ---- find ---- */

static void search_add(struct item_list *found, const mesh_store_key *key, bool alive)
{
    ITEMS_ADD(found, "%{capability: ~s, module: ~s, id: ~b, alive: ~o}", key->capability, key->module, key->id, alive);
}

static mesh_store_key search_key(const struct class *class, mesh_bytes id)
{
    return (mesh_store_key){class->capability->name, class->module->ops.name, id};
}

/* Exact matches come first, so that "user1" is found however many ids start with it. */
static void search_exact(struct runtime *rt, mesh_bytes id, struct item_list *found)
{
    /* Acquire: a class is stored before the count includes it. */
    const uint32_t classes = atomic_load_explicit(&rt->class_count, memory_order_acquire);
    LOCAL_BUF(snapshot);
    for (uint32_t i = 0; i < classes && id.len > 0 && found->count < FUNCTIONS_FOUND_MAX; i++) {
        const struct class *class = runtime_class_at(rt, i);
        if (class == NULL || class->capability->supervised)
            continue;
        const mesh_store_key key = search_key(class, id);
        const bool alive = route_number(rt, class, id) != 0;
        mesh_buf_clear(&snapshot);
        if (alive || snapshots_load(&rt->state->snapshots, &key, &snapshot, NULL) == MESH_OK)
            search_add(found, &key, alive);
    }
}

static void search_active(struct runtime *rt, mesh_bytes prefix, struct item_list *found)
{
    struct process_scan scan = {.runtime = rt};
    struct process_scan_entry p;
    while (found->count < FUNCTIONS_FOUND_MAX && process_scan_next(&scan, &p)) {
        if (p.info.id_len <= prefix.len || memcmp(p.id, prefix.data, prefix.len) != 0 ||
            p.info.class->capability->supervised)
            continue;
        const mesh_store_key key = search_key(p.info.class, (mesh_bytes){p.id, p.info.id_len});
        search_add(found, &key, true);
    }
}

static void search_passivated(struct runtime *rt, mesh_bytes prefix, struct item_list *found)
{
    mesh_store_key key;
    LOCAL_BUF(keys);
    snapshots_list_prefix(&rt->state->snapshots, prefix, FUNCTIONS_FOUND_MAX, &keys);
    for (size_t at = 0; found->count < FUNCTIONS_FOUND_MAX && snapshots_next_key(&keys, &at, &key);)
        if (key.id.len > prefix.len && live_number(rt, &key) == 0)
            search_add(found, &key, false);
}

enum spawn_outcome admin_find(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    mesh_bytes prefix;
    mesh_term list;
    if (mesh_match(args, "[~b]", &prefix) != MESH_OK || prefix.len > MESH_ID_MAX)
        return outcome_badarg(result);
    LOCAL_ITEMS(found);
    search_exact(rt, prefix, &found);
    search_active(rt, prefix, &found);
    if (found.count < FUNCTIONS_FOUND_MAX)
        search_passivated(rt, prefix, &found);
    int rc = items_list(&found, &list);
    rc = rc ? rc
            : mesh_build(result, "%{processes: ~t, more: ~o, has_store: ~o}", list,
                         (bool)(found.count == FUNCTIONS_FOUND_MAX), (bool)(rt->durable->store != NULL));
    return outcome_of(rc, result);
}

/* ---- running ---- */

enum { SEARCH_RUNNING_PAGE = 256 };

enum spawn_outcome admin_running(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct process_scan scan = {.runtime = &f->node->runtime};
    struct process_scan_entry p;
    struct name_argument capability, module;
    mesh_term names[2], list;
    if (mesh_match(args, "[~t, ~t, ~u]", &names[0], &names[1], &scan.slot) != MESH_OK ||
        !arguments_read_name(names[0], &capability) || !arguments_read_name(names[1], &module))
        return outcome_badarg(result);
    const struct class *class = view_class(f->node, capability.text, module.text);
    LOCAL_ITEMS(ids);
    /* The scan reads ahead, so its slot is a cursor only at the end of a batch. */
    for (uint32_t count = 0; (count < SEARCH_RUNNING_PAGE || scan.at < scan.count) && process_scan_next(&scan, &p);) {
        if (p.info.class != class || class->capability->supervised)
            continue;
        ITEMS_ADD(&ids, "~b", ((mesh_bytes){p.id, p.info.id_len}));
        count++;
    }
    int rc = items_list(&ids, &list);
    rc = rc ? rc : mesh_build(result, "{:ok, %{ids: ~t, next: ~u}}", list, scan.slot);
    return outcome_of(rc, result);
}

/* ---- largest ---- */

#define SEARCH_MEASURE_NS UINT64_C(2000000000) /* time limit for snapshot queries in one part */

struct search_size {
    uint64_t number, bytes;
};

struct search_ranking {
    struct search_size sizes[FUNCTIONS_LARGEST_MAX]; /* largest first */
    uint32_t count;
    uint32_t seen, measured;
};

static void search_rank(struct search_ranking *r, struct search_size size)
{
    if (r->count < FUNCTIONS_LARGEST_MAX)
        r->count++;
    else if (size.bytes <= r->sizes[r->count - 1].bytes)
        return;
    uint32_t at = r->count - 1;
    for (; at > 0 && r->sizes[at - 1].bytes < size.bytes; at--)
        r->sizes[at] = r->sizes[at - 1];
    r->sizes[at] = size;
}

/* Measures one batch. Memory that a module allocated shows only in a snapshot, which only the process can make. Returns
 * false at the end of the scan. */
static bool search_measure_batch(struct process_scan *scan, bool measure, struct search_ranking *r)
{
    uint64_t numbers[LIVE_MEASURE_MAX], own[LIVE_MEASURE_MAX], snapshots[LIVE_MEASURE_MAX];
    struct process_scan_entry p;
    size_t count = 0;
    while (count < LIVE_MEASURE_MAX && process_scan_next(scan, &p)) {
        if (clients_is_endpoint(p.info.class))
            continue;
        r->seen++;
        if (measure && p.info.activity != ACTIVITY_SUSPENDED && p.info.class->module->ops.snapshot != NULL) {
            numbers[count] = p.number;
            own[count++] = process_scan_memory(&p);
        } else {
            search_rank(r, (struct search_size){p.number, process_scan_memory(&p)});
        }
    }
    live_measure(scan->runtime, numbers, count, snapshots);
    for (size_t i = 0; i < count; i++) {
        r->measured += snapshots[i] > 0;
        search_rank(r, (struct search_size){numbers[i], own[i] + snapshots[i]});
    }
    return count == LIVE_MEASURE_MAX;
}

static int search_put_ranking(struct runtime *rt, const struct search_ranking *r, mesh_buf *result)
{
    const uint32_t parts = process_scan_slots(rt) / FUNCTIONS_PART_SLOTS + 1;
    struct process_scan_entry p;
    mesh_term list;
    LOCAL_ITEMS(largest);
    for (uint32_t i = 0; i < r->count; i++) {
        if (!process_scan_inspect(rt, r->sizes[i].number, &p))
            continue;
        const mesh_store_key key = search_key(p.info.class, (mesh_bytes){p.id, p.info.id_len});
        ITEMS_ADD(&largest, "%{capability: ~s, module: ~s, id: ~b, bytes: ~u}", key.capability, key.module, key.id,
                  r->sizes[i].bytes);
    }
    int rc = items_list(&largest, &list);
    return rc ? rc
              : mesh_build(result, "%{processes: ~t, seen: ~u, weighed: ~u, parts: ~u}", list, r->seen, r->measured,
                           parts);
}

enum spawn_outcome admin_largest(struct functions *f, mesh_term args, mesh_buf *result)
{
    struct runtime *rt = &f->node->runtime;
    struct search_ranking ranking = {.count = 0};
    uint32_t part;
    if (mesh_match(args, "[~u]", &part) != MESH_OK || part >= UINT32_MAX / FUNCTIONS_PART_SLOTS)
        return outcome_badarg(result);
    struct process_scan scan = {
        .runtime = rt, .slot = part * FUNCTIONS_PART_SLOTS, .end = (part + 1) * FUNCTIONS_PART_SLOTS};
    const uint64_t until_ns = clock_now_ns() + SEARCH_MEASURE_NS;
    while (search_measure_batch(&scan, clock_now_ns() < until_ns, &ranking))
        continue;
    return outcome_of(search_put_ranking(rt, &ranking, result), result);
}
