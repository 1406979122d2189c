/* Polls of the store for due work: see due_polls.h. They run on a helper thread. */
#include "actor/durable/delivery/due_polls.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    DUE_RETRY_MS = 500,    /* delay after a failed poll */
    DUE_ORPHANS_MAX = 256, /* the most kinds of unserved work tracked; others are reported when these are gone */
    DUE_CONFIRM_MS = 2000, /* the time from finding unserved work to the first warning */
    DUE_REPEAT_MS = 600000,
};

/* ---- Unserved work ----
 *
 * No node can do due work whose module or capability was removed or renamed. But a node that is starting may register
 * a module a moment after its capability, and its peers may be late. So such work is reported only when a second poll
 * still finds it. */

struct due_orphan {
    struct due_orphan *next;
    struct store_id of; /* the first process seen; points into `names` */
    uint64_t warn_ns;
    bool seen;   /* the running poll has found this work */
    bool absent; /* the capability is missing, not the module */
    uint8_t names[];
};

static void due_note_orphan(struct due_unserved *unserved, const struct store_id *of, bool absent)
{
    struct due_orphan *o = unserved->orphans;
    while (o != NULL && !(bytes_equal(o->of.module, of->module) && bytes_equal(o->of.capability, of->capability)))
        o = o->next;
    if (o == NULL && unserved->count == DUE_ORPHANS_MAX)
        return;
    if (o == NULL) {
        o = must_calloc(1, sizeof *o + of->capability.len + of->module.len + of->id.len);
        uint8_t *to = o->names;
        o->of.capability = bytes_pack(&to, of->capability);
        o->of.module = bytes_pack(&to, of->module);
        o->of.id = bytes_pack(&to, of->id);
        o->warn_ns = clock_now_ns() + DUE_CONFIRM_MS * NS_PER_MS;
        o->next = unserved->orphans;
        unserved->orphans = o;
        unserved->count++;
    }
    o->seen = true;
    o->absent = absent;
}

/* The state of a search for due work in the store's other capabilities. Polls cover only those of this node, and the
 * others are checked at long intervals. */
struct due_capabilities {
    struct due_unserved *unserved;
    uint64_t until_ms; /* the end of the scheduler's horizon */
    uint64_t next_ms;  /* the earliest time of any later work; UINT64_MAX: none */
    uint32_t count;
    char names[DUE_ORPHANS_MAX][MESH_NAME_SIZE];
};

static void due_on_capability(void *context, mesh_bytes name)
{
    struct due_capabilities *all = context;
    if (all->count < DUE_ORPHANS_MAX && name.len < MESH_NAME_SIZE)
        memcpy(all->names[all->count++], name.data, name.len);
}

static void due_on_absent_work(void *context, const struct store_due *due)
{
    struct due_capabilities *all = context;
    if (due->due_ms <= all->until_ms)
        due_note_orphan(all->unserved, &due->of, true);
    else if (due->due_ms < all->next_ms)
        all->next_ms = due->due_ms;
}

/* Notes the due work of capabilities that no node has. Returns the time of their next work, or UINT64_MAX. */
static uint64_t due_check_capabilities(struct due_unserved *unserved, struct runtime *rt)
{
    struct due_capabilities *all = must_calloc(1, sizeof *all);
    const uint64_t now_ms = clock_wall_ms();
    all->unserved = unserved;
    all->until_ms = now_ms + DUE_HORIZON_MS;
    all->next_ms = UINT64_MAX;
    int rc = store_list_capabilities(rt->durable->store, due_on_capability, all);
    for (uint32_t i = 0; i < all->count && rc == MESH_OK; i++) {
        const mesh_bytes name = mesh_str(all->names[i]);
        if (runtime_capability(rt, all->names[i]) == NULL && !durable_has_peers(rt->durable, name))
            rc = store_find_next_due(rt->durable->store, name, NULL, due_on_absent_work, all);
    }
    const uint64_t next_ms = all->next_ms;
    free(all);
    return next_ms;
}

static bool due_should_check(const struct due_unserved *unserved, uint64_t now_ns)
{
    const struct due_orphan *o = unserved->orphans;
    while (o != NULL && !(o->absent && o->warn_ns <= now_ns))
        o = o->next;
    return o != NULL || unserved->check_ns <= now_ns;
}

/* Ends a complete poll: looks for capabilities that no node has, and logs the warnings that are due. Returns the delay
 * in ms after which it needs another poll, which may be too long to ever pass. */
static uint64_t due_unserved_report(struct due_unserved *unserved, struct runtime *rt)
{
    const uint64_t now_ns = clock_now_ns();
    const bool check = due_should_check(unserved, now_ns);
    if (check) {
        unserved->check_ns = now_ns + DUE_REPEAT_MS * NS_PER_MS;
        unserved->later_ms = due_check_capabilities(unserved, rt);
    }
    const uint64_t now_ms = clock_wall_ms();
    uint64_t delay_ms = unserved->later_ms > now_ms + DUE_REPEAT_MS ? unserved->later_ms - now_ms : DUE_REPEAT_MS;
    for (struct due_orphan **at = &unserved->orphans, *o; (o = *at) != NULL;) {
        if (!o->seen && (check || !o->absent)) {
            *at = o->next;
            unserved->count--;
            free(o);
            continue;
        }
        if (o->warn_ns <= now_ns) {
            o->warn_ns = now_ns + DUE_REPEAT_MS * NS_PER_MS;
            log_write(&rt->log, MESH_LOG_WARN, "due work has no module; run it, or delete it with mesh forget",
                      log_name("capability", o->of.capability), log_name("module", o->of.module),
                      log_bytes("id", o->of.id));
        }
        delay_ms = min_u64(delay_ms, (o->warn_ns - now_ns) / NS_PER_MS + 1);
        o->seen = false;
        at = &o->next;
    }
    return delay_ms;
}

/* ---- Listings ---- */

struct due_query {
    struct due_polls *polls;
    struct due_cursor at; /* the position, which does not pass a result that the scheduler refuses */
    uint32_t received;
    bool at_once;      /* wake the processes now, whatever their stored times */
    bool full;         /* the scheduler has refused an item, and arranged another poll */
    uint64_t later_ms; /* the earliest time beyond the horizon, or 0 if there is none */
};

static void due_set_cursor(struct due_cursor *at, const struct store_due *due)
{
    mesh_buf_clear(&at->names);
    at->last.due_ms = 0;
    if (due->due_ms == 0)
        return;
    if (mesh_buf_append(&at->names, due->of.module.data, due->of.module.len) != MESH_OK ||
        mesh_buf_append(&at->names, due->of.id.data, due->of.id.len) != MESH_OK)
        return; /* without memory, the results will be listed again */
    at->last = (struct store_due){.of = {mesh_str(at->capability->name),
                                         {at->names.data, due->of.module.len},
                                         {at->names.data + due->of.module.len, due->of.id.len}},
                                  .due_ms = due->due_ms};
}

static const struct store_due *due_after(const struct due_query *q)
{
    return q->at.last.due_ms != 0 ? &q->at.last : NULL;
}

/* Schedules the process of one result, or notes its work as unserved. Returns false if the scheduler is full. */
static bool due_accept_result(const struct due_query *q, const struct store_due *due)
{
    struct runtime *rt = q->polls->runtime;
    char module[MESH_NAME_SIZE];
    struct class *class;
    if (due->of.module.len >= sizeof module)
        return true;
    bytes_to_text(module, due->of.module);
    const int rc = runtime_class_here(rt, module, q->at.capability->name, &class);
    if (rc == MESH_OK && class->durable) {
        /* A fetch may be waiting for a slot, while its row stays due. */
        const bool may_wait = fetch_hooks_have_waiters(&rt->fetches);
        const uint64_t at_ms = max_u64(due->due_ms, may_wait ? rt->fetches.next_ms(rt, class, due->of.id) : 0);
        const bool is_added = due_add_or_poll(rt, class, due->of.id, q->at_once ? 0 : at_ms);
        /* If a postponed process is refused, the listing continues, because later results may be due earlier. */
        return is_added || (!q->at_once && at_ms != due->due_ms);
    }
    if (!q->at_once && (rc == MESH_OK || rc == MESH_ENOMODULE))
        due_note_orphan(&q->polls->unserved, &due->of, false);
    return true;
}

static void due_on_result(void *context, const struct store_due *due)
{
    struct due_query *q = context;
    q->received++;
    q->full = q->full || !due_accept_result(q, due);
    if (!q->full)
        due_set_cursor(&q->at, due);
}

/* Whether a listing goes on to its next page. */
static bool due_has_next_page(const struct due_query *q, int rc)
{
    return rc == MESH_OK && q->received == STORE_DUE_MAX && !q->full &&
           !atomic_load_explicit(&q->polls->runtime->stopping, memory_order_relaxed);
}

static void due_on_later_result(void *context, const struct store_due *due)
{
    struct due_query *q = context;
    q->later_ms = q->later_ms == 0 || due->due_ms < q->later_ms ? due->due_ms : q->later_ms;
}

/* Sets a bitmap of the store's shards that match the capability's shards held here. Returns false if none is held. */
static bool due_held_shards(struct capability *cap, uint64_t held[STORE_SHARD_WORDS])
{
    /* The two numberings of shards map to each other only if one count divides the other. */
    const bool same = STORE_SHARDS % cap->shards == 0 || cap->shards % STORE_SHARDS == 0;
    bool any = false;
    memset(held, same ? 0 : 0xff, STORE_SHARD_WORDS * sizeof *held);
    for (uint32_t shard = 0; shard < cap->shards && !cap->supervised; shard++) {
        const bool is_held = shard_is_held(cap, shard);
        for (uint32_t i = shard % STORE_SHARDS; is_held && i < STORE_SHARDS; i += cap->shards)
            held[i / 64] |= UINT64_C(1) << i % 64;
        any = any || is_held;
    }
    return any;
}

static int due_list_page(struct due_query *q, const uint64_t held[STORE_SHARD_WORDS], uint64_t until_ms)
{
    q->received = 0;
    return store_list_due(q->polls->runtime->durable->store, mesh_str(q->at.capability->name), held, until_ms,
                          due_after(q), due_on_result, q);
}

/* ---- The backlog ---- */

/* Lists a page at the cursor of the backlog, and advances that cursor. Clears *owes_page unless the page is empty. */
static int due_list_backlog_page(struct due_polls *polls, bool *owes_page)
{
    struct due_cursor *at = &polls->backlog;
    struct due_query q = {.polls = polls, .at.capability = at->capability};
    uint64_t held[STORE_SHARD_WORDS];
    mesh_buf_init(&q.at.names);
    due_set_cursor(&q.at, &at->last);
    const int rc = due_held_shards(at->capability, held) ? due_list_page(&q, held, clock_wall_ms()) : MESH_OK;
    *owes_page = *owes_page && q.received == 0;
    if (q.full || due_has_next_page(&q, rc)) {
        due_set_cursor(at, &q.at.last);
    } else if (rc == MESH_OK) {
        at->capability = at->capability->next;
        at->last.due_ms = 0;
    }
    mesh_buf_fini(&q.at.names);
    return rc;
}

/* Lists the backlog until its end, or until the scheduler has enough work or needs a poll. After a poll, it lists a
 * page in any case: recurring work that outruns the store would otherwise keep the scheduler busy for good. */
static int due_list_backlog(struct due_polls *polls, bool owes_page)
{
    struct runtime *rt = polls->runtime;
    int rc = MESH_OK;
    while (rc == MESH_OK && polls->backlog.capability != NULL &&
           (owes_page || (!polls->needs_poll && due_runs_short(rt)))) {
        rc = due_list_backlog_page(polls, &owes_page);
        if (polls->backlog.capability == NULL && polls->repeats_backlog) {
            polls->backlog.capability = rt->capabilities;
            polls->repeats_backlog = false;
        }
    }
    return rc;
}

/* ---- Polls ---- */

/* One poll of the store, over all capabilities. */
struct due_poll {
    uint64_t now_ms;
    uint64_t next_ms; /* the earliest time of work beyond the horizon; UINT64_MAX: there is none */
    bool has_skipped, has_failed;
};

/* Leaves the overdue work behind a poll's cursor to the listing of the backlog, and moves the poll past it. */
static void due_skip_backlog(struct due_query *q, struct due_poll *o)
{
    struct due_polls *polls = q->polls;
    if (polls->backlog.capability == NULL) {
        polls->backlog.capability = q->at.capability;
        due_set_cursor(&polls->backlog, &q->at.last);
    }
    q->at.last.due_ms = max_u64(q->at.last.due_ms + 1, o->now_ms - min_u64(o->now_ms, DUE_RECENT_MS));
    o->has_skipped = true;
}

/* Schedules the work of a capability that is due soon. */
static void due_poll_capability(struct due_polls *polls, struct capability *cap, struct due_poll *o)
{
    struct store *store = polls->runtime->durable->store;
    struct due_query q = {.polls = polls, .at.capability = cap};
    const uint64_t until_ms = o->now_ms + DUE_HORIZON_MS;
    uint64_t held[STORE_SHARD_WORDS];
    if (!due_held_shards(cap, held))
        return;
    mesh_buf_init(&q.at.names);
    int rc = due_list_page(&q, held, until_ms);
    for (; due_has_next_page(&q, rc); rc = due_list_page(&q, held, until_ms))
        if (q.at.last.due_ms != 0 && q.at.last.due_ms < o->now_ms)
            due_skip_backlog(&q, o);
    if (q.full)
        due_skip_backlog(&q, o);
    /* The next time may be unknown: a listed process hides its later rows, and other nodes may add rows. */
    if (q.full || due_after(&q) != NULL || store_is_shared(store))
        q.later_ms = until_ms;
    else if (rc == MESH_OK)
        rc = store_find_next_due(store, mesh_str(cap->name), held, due_on_later_result, &q);
    mesh_buf_fini(&q.at.names);
    o->has_failed = o->has_failed || rc != MESH_OK;
    if (q.later_ms != 0 && q.later_ms < o->next_ms)
        o->next_ms = q.later_ms;
}

static int due_poll_all(struct due_polls *polls)
{
    struct due_poll o = {.now_ms = clock_wall_ms(), .next_ms = UINT64_MAX};
    const bool had_backlog = polls->backlog.capability != NULL;
    for (struct capability *cap = polls->runtime->capabilities; cap != NULL; cap = cap->next)
        due_poll_capability(polls, cap, &o);
    polls->repeats_backlog = had_backlog && o.has_skipped;
    due_poll_after(polls->runtime, o.next_ms - min_u64(o.next_ms, o.now_ms + DUE_POLL_MS));
    if (o.has_failed)
        polls->needs_poll = true;
    else if (atomic_exchange(&polls->needs_scan, false))
        background_request(&polls->scan, 0);
    return o.has_failed ? MESH_ESYSTEM : MESH_OK;
}

static int due_run_polls(struct background *job)
{
    struct due_polls *polls = container_of(job, struct due_polls, job);
    const bool only_resumes = !atomic_exchange(&polls->needs_poll, false) && polls->backlog.capability != NULL;
    int rc = only_resumes ? MESH_OK : due_poll_all(polls);
    rc = rc ? rc : due_list_backlog(polls, !only_resumes);
    polls->is_paused = rc == MESH_OK && polls->backlog.capability != NULL;
    if (polls->is_paused)
        due_ring(job->runtime); /* the scheduler may have run short meanwhile */
    else if (rc == MESH_OK)
        due_poll_after(job->runtime, due_unserved_report(&polls->unserved, job->runtime));
    return rc;
}

/* ---- Dated posts ---- */

/* Wakes the senders of posts that an older release saved with a wall-clock time instead of STORE_DUE_AT_ONCE. */
static int due_wake_dated_posts(struct due_polls *polls, struct capability *cap)
{
    struct due_query q = {.polls = polls, .at.capability = cap, .at_once = true};
    uint64_t held[STORE_SHARD_WORDS];
    if (!due_held_shards(cap, held))
        return MESH_OK;
    mesh_buf_init(&q.at.names);
    int rc;
    do {
        q.received = 0;
        rc = store_list_dated_posts(polls->runtime->durable->store, mesh_str(cap->name), held, due_after(&q),
                                    due_on_result, &q);
    } while (due_has_next_page(&q, rc));
    mesh_buf_fini(&q.at.names);
    return q.full ? MESH_EBUSY : rc;
}

/* Scans the store for dated posts. That is slow in a large store, so it is a job of its own, for which polls do not
 * wait. */
static int due_scan_posts(struct background *job)
{
    int rc = MESH_OK;
    for (struct capability *cap = job->runtime->capabilities; cap != NULL && rc == MESH_OK; cap = cap->next)
        rc = due_wake_dated_posts(container_of(job, struct due_polls, scan), cap);
    return rc;
}

void due_polls_init(struct due_polls *polls, struct runtime *rt)
{
    static const struct background_type poll = {"due poll", due_run_polls, .retry = {.first_ms = DUE_RETRY_MS}};
    static const struct background_type scan = {"dated posts", due_scan_posts,
                                                .retry = {.first_ms = DUE_RETRY_MS, .max_ms = DUE_POLL_MS}};
    polls->runtime = rt;
    background_init(&polls->job, rt, &poll);
    background_init(&polls->scan, rt, &scan);
    mesh_buf_init(&polls->backlog.names);
}

void due_polls_fini(struct due_polls *polls)
{
    for (struct due_orphan *next, *o = polls->unserved.orphans; o != NULL; o = next) {
        next = o->next;
        free(o);
    }
    mesh_buf_fini(&polls->backlog.names);
}
