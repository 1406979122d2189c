/* The chaos scenario with a PostgreSQL primary and its synchronous standby. See plays.h.
 *
 * It plays events from a shuffled deck. Each begins and ends with a primary, a standby that has caught up, and a
 * cluster that has answered an update of every id. An event has up to three parts. First the standby goes away, so that
 * commits wait for it. Then these commits are interrupted ("cut"), which leaves them visible on the primary alone.
 * Finally the primary may fail. The standby that is promoted then lacks the commits, so any answer that depended on
 * them shows in the history.
 *
 * The servers default to synchronous_commit=local, so a commit is safe only if Mesh itself makes it wait for the
 * standby. Pauses only give a fault time to do harm: whatever the scenario needs, it waits for. FOLDER/events.log tells
 * what was done. */
#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/clock.h"

#include "chaos/tally.h"
#include "plays.h"

enum {
    FAILOVER_POLL_MS = 50,
    FAILOVER_HOLD_MS = 1200,     /* the longest pause within an event */
    FAILOVER_GIVE_UP_MS = 30000, /* how long a timed run waits for service after a promotion */
    FAILOVER_QUIET_MS = 2000,
};

/* The ways to interrupt the commits that wait for the absent standby. */
enum failover_cut { CUT_NO_WAIT, CUT_NOTHING, CUT_CANCEL, CUT_TERMINATE, CUT_RESTART };

/* The fate of the primary after the commits are interrupted. From PRIMARY_DIES on, the standby is promoted. */
enum failover_fate {
    PRIMARY_STAYS,
    PRIMARY_RESTARTS,
    PRIMARY_PAUSES,
    PRIMARY_DIES,
    PRIMARY_FREEZES,
    PRIMARY_STOPS,
    PRIMARY_TURNS_READ_ONLY,
    PRIMARY_KEEPS_RUNNING, /* the old primary accepts writes, but cannot commit them without a standby */
};

static const struct failover_kind {
    const char *name;
    enum failover_cut cut;
    enum failover_fate fate;
    bool kills; /* the node whose commit waits is killed */
    bool brief; /* the event is also played with --brief */
} failover_kinds[] = {
    {.name = "standby_away", .cut = CUT_NOTHING},
    {.name = "cancel", .cut = CUT_CANCEL},
    {.name = "terminate", .cut = CUT_TERMINATE},
    {.name = "restart", .fate = PRIMARY_RESTARTS},
    {.name = "freeze", .fate = PRIMARY_PAUSES},
    {.name = "failover", .fate = PRIMARY_DIES},
    {.name = "freeze_failover", .fate = PRIMARY_FREEZES},
    {.name = "switchover", .fate = PRIMARY_STOPS},
    {.name = "switchover_read_only", .fate = PRIMARY_TURNS_READ_ONLY, .brief = true},
    {.name = "switchover_writable", .fate = PRIMARY_KEEPS_RUNNING},
    {.name = "cancel_failover", .cut = CUT_CANCEL, .fate = PRIMARY_DIES, .brief = true},
    {.name = "terminate_failover", .cut = CUT_TERMINATE, .fate = PRIMARY_DIES},
    {.name = "restart_failover", .cut = CUT_RESTART, .fate = PRIMARY_DIES},
    {.name = "kill_cancel_failover", .cut = CUT_CANCEL, .fate = PRIMARY_DIES, .kills = true},
    {.name = "kill_terminate_failover", .cut = CUT_TERMINATE, .fate = PRIMARY_DIES, .kills = true, .brief = true},
    {.name = "kill_restart_failover", .cut = CUT_RESTART, .fate = PRIMARY_DIES, .kills = true},
};

enum { FAILOVER_KINDS = sizeof failover_kinds / sizeof failover_kinds[0] };
static_assert((int)FAILOVER_KINDS <= (int)RUN_EVENT_KINDS_MAX, "each kind has a count");

struct failover {
    struct run *run;
    struct database *primary, *standby;
    uint64_t random;
    FILE *log;
    struct event_count *count; /* the counters for the current kind of event */
    bool effective;            /* each part of the current event has taken effect */
    uint8_t killed;            /* the node to restart, or NO_NODE */
};

static uint32_t choose_below(struct failover *f, uint32_t bound)
{
    f->random = f->random * 6364136223846793005 + 1442695040888963407;
    return (uint32_t)(f->random >> 33) % bound;
}

/* Logs a line with the time of day in UTC, as the nodes and the servers do. */
static void note(const struct failover *f, const char *what, const char *whom)
{
    const unsigned ms = (unsigned)(clock_wall_ms() % 86400000);
    fprintf(f->log, "%02u:%02u:%02u.%03u event %u: %s %s\n", ms / 3600000, ms / 60000 % 60, ms / 1000 % 60, ms % 1000,
            f->run->step, what, whom);
    fflush(f->log);
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

static void hold(struct failover *f)
{
    run_wait(f->run, FAILOVER_HOLD_MS / 3 + choose_below(f, FAILOVER_HOLD_MS * 2 / 3));
}

/* Repeats a query on the primary until it returns a number above 0. */
static bool await_count(struct failover *f, const char *query)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)PLAY_READY_MS * 1000000;
    for (const char *count; (count = database_query(f->primary, query)) != NULL && clock_now_ns() < until_ns;) {
        if (strtol(count, NULL, 10) > 0)
            return true;
        run_wait(f->run, FAILOVER_POLL_MS);
    }
    fprintf(stderr, "chaos: event %u waited in vain for: %s\n", f->run->step, query);
    return false;
}

/* Waits until the standby is synchronous, and has caught up with the primary's current position. */
static bool await_standby(struct failover *f)
{
    char query[256];
    const char *position = database_query(f->primary, "SELECT pg_current_wal_flush_lsn()");
    if (position == NULL)
        return false;
    snprintf(
        query, sizeof query,
        "SELECT count(*) FROM pg_stat_replication WHERE sync_state='sync' AND state='streaming' AND flush_lsn>='%.32s'",
        position);
    return await_count(f, query);
}

/* Waits until every id has answered an update that began from now on. Returns the time in ms, or more than limit_ms. */
static uint32_t await_service(struct failover *f, uint32_t limit_ms)
{
    const uint64_t from_ns = clock_now_ns();
    uint32_t waited_ms = 0;
    load_probe(&f->run->load);
    while (waited_ms <= limit_ms && !load_is_served(&f->run->load)) {
        run_wait(f->run, FAILOVER_POLL_MS / 5);
        waited_ms = (uint32_t)((clock_now_ns() - from_ns) / 1000000);
    }
    note(f, waited_ms <= limit_ms ? "every id is served" : "some ids are NOT served", "");
    return waited_ms;
}

/* ---- the standby is away ----------------------------------------------------------------------------------------- */

#define FAILOVER_WAITING " FROM pg_stat_activity WHERE wait_event='SyncRep'"

static bool restart_primary(struct failover *f)
{
    const bool crashes = choose_below(f, 2) == 0;
    note(f, crashes ? "crashing and restarting" : "restarting", f->primary->folder);
    if (crashes)
        database_crash(f->primary);
    else
        database_stop(f->primary, SIGINT);
    return database_start(f->primary);
}

static const char *const failover_cuts[] = {[CUT_CANCEL] = "SELECT sum(pg_cancel_backend(pid)::int)" FAILOVER_WAITING,
                                            [CUT_TERMINATE] =
                                                "SELECT sum(pg_terminate_backend(pid)::int)" FAILOVER_WAITING};

/* Interrupts at least one waiting commit. The nodes' next commits wait too, and may also be interrupted. */
static bool cut_commits(struct failover *f, enum failover_cut cut)
{
    note(f, "cutting the waiting commits", "");
    if (cut == CUT_RESTART)
        return restart_primary(f);
    if (!await_count(f, failover_cuts[cut]))
        return false;
    for (uint32_t again = choose_below(f, 4); again > 0; again--) {
        run_wait(f->run, 2 * FAILOVER_POLL_MS);
        if (database_query(f->primary, failover_cuts[cut]) == NULL)
            return false;
    }
    return true;
}

/* Stops the updates, and gives their posts and reminders some time to be handled. */
static void quieten(struct failover *f)
{
    atomic_store(&f->run->load.quiet, true);
    for (uint32_t waited_ms = 0; waited_ms < FAILOVER_QUIET_MS; waited_ms += TALLY_REMINDER_MAX_MS) {
        run_wait(f->run, TALLY_REMINDER_MAX_MS);
        const char *pending = database_query(f->primary, "SELECT count(*) FROM mesh_rows WHERE part IN (1, 3)");
        if (pending == NULL || strcmp(pending, "0") == 0)
            return;
    }
}

/* Stops the standby, so that commits wait, and then interrupts them. Under the full load each node soon has a waiting
 * commit, which also delays its reads. Some events therefore make only one update, with a key, which the load then
 * repeats at all nodes. */
static bool remove_standby(struct failover *f, const struct failover_kind *kind)
{
    struct run *r = f->run;
    struct load_id *id = &r->load.ids[choose_below(f, r->load.id_count)];
    const bool single = kind->kills || choose_below(f, 2) == 0;
    if (single)
        quieten(f);
    note(f, "stopping the standby", f->standby->folder);
    database_stop(f->standby, SIGQUIT);
    if (single) {
        note(f, "updating only", id->name);
        atomic_store(&id->wants_update, true);
    }
    if (!await_count(f, "SELECT count(*)" FAILOVER_WAITING))
        return false;
    if (kind->kills) {
        f->killed = atomic_load(&id->node);
        note(f, "killing", r->fleet.nodes[f->killed].alias);
        fleet_kill(&r->fleet, f->killed);
    }
    return kind->cut == CUT_NOTHING || cut_commits(f, kind->cut);
}

/* ---- the primary ------------------------------------------------------------------------------------------------- */

/* Makes the other server the synchronous standby. The base backup comes second, so it has every commit that did not
 * wait. */
static bool rebuild_standby(struct failover *f)
{
    note(f, "rebuilding as the standby", f->standby->folder);
    database_crash(f->standby);
    return database_set(f->primary, "synchronous_standby_names", "standby") &&
           database_replicate(f->standby, f->primary) && await_standby(f);
}

/* Promotes the standby, and measures the time from when it can commit until the cluster serves. If the old primary is
 * still running, it is left until then, so the new one commits without a standby. Otherwise the new primary may also
 * have to wait until the old one is rebuilt as its standby. */
static bool promote(struct failover *f)
{
    struct database *old = f->primary;
    const bool alone = choose_below(f, 2) == 0 || old->itself != 0;
    f->primary = f->standby;
    f->standby = old;
    note(f, "promoting", f->primary->folder);
    if (f->primary->itself == 0 && !database_start(f->primary))
        return false;
    if ((alone && !database_set(f->primary, "synchronous_standby_names", "")) || !database_promote(f->primary) ||
        (!alone && !rebuild_standby(f)))
        return false;
    note(f, "the new primary can commit", "");
    atomic_store(&f->run->load.quiet, false);
    const uint32_t limit_ms = f->run->options->timed ? FAILOVER_GIVE_UP_MS : PLAY_READY_MS;
    const uint32_t service_ms = await_service(f, limit_ms);
    f->count->promotions++;
    f->count->unserved += service_ms > limit_ms;
    f->count->service_ms_max = service_ms > f->count->service_ms_max ? service_ms : f->count->service_ms_max;
    return !alone || rebuild_standby(f);
}

static void freeze_primary(struct failover *f)
{
    note(f, "freezing", f->primary->folder);
    f->effective &= database_freeze(f->primary) > 1;
    hold(f);
}

static bool strike_primary(struct failover *f, enum failover_fate fate)
{
    switch (fate) {
    case PRIMARY_STAYS:
        note(f, "starting the standby", f->standby->folder);
        return database_start(f->standby);
    case PRIMARY_RESTARTS:
        return restart_primary(f);
    case PRIMARY_PAUSES:
        freeze_primary(f);
        hold(f);
        database_thaw(f->primary);
        return true;
    case PRIMARY_DIES:
        note(f, "crashing", f->primary->folder);
        database_crash(f->primary);
        break;
    case PRIMARY_FREEZES:
        freeze_primary(f);
        break;
    case PRIMARY_STOPS:
        note(f, "stopping", f->primary->folder);
        database_stop(f->primary, SIGINT);
        break;
    case PRIMARY_TURNS_READ_ONLY:
        note(f, "making read-only", f->primary->folder);
        if (!database_set(f->primary, "default_transaction_read_only", "on"))
            return false;
        break;
    case PRIMARY_KEEPS_RUNNING:
        break;
    }
    return promote(f);
}

/* ---- events ------------------------------------------------------------------------------------------------------ */

/* Returns whether the nodes' latest commits went to the server that the scenario takes for the primary. */
static bool is_in_use(struct failover *f)
{
    const char *count =
        database_query(f->primary, "SELECT count(*) FROM pg_stat_activity WHERE backend_type="
                                   "'client backend' AND query LIKE '%mesh%' AND pid<>pg_backend_pid()");
    return count != NULL && strtol(count, NULL, 10) > 0;
}

static bool recover(struct failover *f)
{
    struct run *r = f->run;
    atomic_store(&r->load.quiet, false);
    if (!await_standby(f) || (f->killed != NO_NODE && !fleet_start(&r->fleet, f->killed)))
        return false;
    if (await_service(f, PLAY_READY_MS) <= PLAY_READY_MS)
        return true;
    fprintf(stderr, "chaos: the cluster does not serve every id after event %u\n", r->step);
    return false;
}

static bool play_event(struct failover *f, const struct failover_kind *kind, struct event_count *count)
{
    struct run *r = f->run;
    r->step++;
    f->count = count;
    f->killed = NO_NODE;
    f->effective = is_in_use(f);
    count->played++;
    note(f, "----", kind->name);
    run_change(r, CHANGE_SPLIT, 0);
    if (kind->cut != CUT_NO_WAIT) {
        if (!remove_standby(f, kind))
            return false;
        hold(f);
    }
    if (!strike_primary(f, kind->fate) || !recover(f))
        return false;
    run_settled(r);
    count->effective += f->effective;
    run_wait(r, choose_below(f, FAILOVER_HOLD_MS / 2)); /* lets the next event hit the load at a random point */
    return true;
}

/* Returns whether to play this kind of event. MESH_TEST_EVENT, if set, is a prefix of the names to play. */
static bool is_selected(const struct run *r, const struct failover_kind *kind)
{
    const char *prefix = getenv("MESH_TEST_EVENT");
    return prefix != NULL ? strncmp(kind->name, prefix, strlen(prefix)) == 0 : kind->brief || !r->options->brief;
}

static bool play_events(struct failover *f)
{
    struct run *r = f->run;
    const struct failover_kind *kinds[FAILOVER_KINDS];
    uint32_t count = 0, deck[FAILOVER_KINDS];
    for (const struct failover_kind *kind = failover_kinds; kind < failover_kinds + FAILOVER_KINDS; kind++) {
        if (!is_selected(r, kind))
            continue;
        kinds[count] = kind;
        r->events[count++].name = kind->name;
    }
    r->event_kinds = count;
    r->steps *= count;
    if (count == 0)
        fputs("chaos: MESH_TEST_EVENT matches no event\n", stderr);
    while (r->step < r->steps) {
        for (uint32_t i = 0; i < count; i++) {
            const uint32_t at = choose_below(f, i + 1);
            deck[i] = at < i ? deck[at] : i;
            deck[at] = i;
        }
        for (uint32_t i = 0; i < count; i++)
            if (!play_event(f, kinds[deck[i]], &r->events[deck[i]]))
                return false;
    }
    return count > 0;
}

bool play_failover(struct run *r)
{
    char path[RUN_FOLDER_SIZE + 16];
    snprintf(path, sizeof path, "%s/events.log", r->folder);
    struct failover f = {.run = r,
                         .primary = &r->database,
                         .standby = &r->standby,
                         .random = 2 * (uint64_t)run_seed() + (r->database.pool != 0),
                         .log = fopen(path, "we"),
                         .killed = NO_NODE};
    if (f.log == NULL) {
        perror(path);
        return false;
    }
    const bool played = recover(&f) && play_events(&f);
    fclose(f.log);
    return played;
}
