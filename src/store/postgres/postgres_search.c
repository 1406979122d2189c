/* The search for the primary: see postgres_search.h. It runs on the monitor's thread.
 *
 * Two servers can be writable at once, when a standby is promoted while the old primary runs. The one on the later
 * timeline wins, unless it lacks commits that the other has confirmed to this store. */
#include "store/postgres/postgres_search.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_probe.h"

enum {
    POSTGRES_GRACE_MS = 500, /* after a usable server has answered, a better one has this long to answer too */
    /* While one address is silent, a failed one may be promoted, so that is probed again at this interval. */
    POSTGRES_REPROBE_MS = 1000,
};

struct postgres_candidate {
    struct postgres_probe probe;
    uint64_t started_ms;
    bool repeated; /* the probe has failed once, so the search does not wait for it */
};

struct postgres_searcher {
    const struct postgres *store;
    const struct postgres_expected *expected;
    struct postgres_candidate *candidates;
    unsigned count;
};

/* ---- The choice ---- */

bool postgres_is_better(const struct postgres_server *a, const struct postgres_server *b,
                        const struct postgres_expected *expected)
{
    const struct postgres_server *current = &expected->current;
    if (a->writable != b->writable)
        return a->writable != (expected->target == POSTGRES_PREFER_STANDBY);
    if (a->behind != b->behind)
        return b->behind;
    if (a->system == b->system && a->timeline != 0 && b->timeline != 0 && a->timeline != b->timeline)
        return a->timeline > b->timeline;
    if (postgres_is_same_server(a, current) != postgres_is_same_server(b, current))
        return postgres_is_same_server(a, current);
    return postgres_is_same_address(&a->address, &current->address) &&
           !postgres_is_same_address(&b->address, &current->address);
}

bool postgres_is_replaced(const struct postgres_server *before, const struct postgres_server *now)
{
    const bool is_other_run = before->started_us != now->started_us;
    if (before->system == 0 || now->system == 0)
        return is_other_run;
    if (before->system != now->system || before->database != now->database)
        return true;
    /* Only the timeline tells a promoted standby from a former primary. Without it, only a restart is trusted. */
    const bool hides_timeline = (before->writable && before->timeline == 0) || (now->writable && now->timeline == 0);
    return hides_timeline && is_other_run && !postgres_is_same_address(&before->address, &now->address);
}

/* Returns the best usable candidate so far, or NULL. */
static struct postgres_candidate *postgres_best(const struct postgres_searcher *s)
{
    struct postgres_candidate *best = NULL;
    for (struct postgres_candidate *c = s->candidates; c < s->candidates + s->count; c++)
        if (c->probe.step == POSTGRES_USABLE &&
            (best == NULL || postgres_is_better(&c->probe.server, &best->probe.server, s->expected)))
            best = c;
    return best;
}

/* Whether the search ends with `best`, which may be NULL. A promoted standby that has all commits is taken at once.
 * Otherwise the server in use gets its full time to answer, and so do earlier hosts when the store is opened. */
static bool postgres_is_decided(const struct postgres_searcher *s, const struct postgres_candidate *best,
                                bool after_grace)
{
    const struct postgres_server *current = &s->expected->current, *found = best != NULL ? &best->probe.server : NULL;
    if (found != NULL && !found->behind && found->system == current->system && current->timeline != 0 &&
        found->timeline > current->timeline)
        return true;
    for (const struct postgres_candidate *c = s->candidates; c < s->candidates + s->count; c++) {
        if (!postgres_probe_is_pending(&c->probe) || c->repeated)
            continue;
        if (!after_grace)
            return false;
        if (current->started_us != 0 ? postgres_is_same_address(&c->probe.server.address, &current->address) : c < best)
            return false;
    }
    return true;
}

/* ---- Probing ---- */

static void postgres_poll_candidates(const struct postgres_searcher *s)
{
    struct pollfd watched[POSTGRES_ADDRESSES_MAX];
    for (unsigned i = 0; i < s->count; i++) {
        const struct postgres_probe *probe = &s->candidates[i].probe;
        const int fd = postgres_probe_is_pending(probe) ? pq.socket(probe->conn->pq) : -1;
        watched[i] = (struct pollfd){.fd = fd, .events = probe->events};
    }
    if (poll(watched, s->count, STORE_GIVE_UP_POLL_MS) <= 0)
        return;
    for (unsigned i = 0; i < s->count; i++)
        if (watched[i].revents != 0)
            postgres_probe_continue(&s->candidates[i].probe);
}

static void postgres_reprobe(const struct postgres_searcher *s, uint64_t now_ms)
{
    for (struct postgres_candidate *c = s->candidates; c < s->candidates + s->count; c++)
        if (c->probe.step == POSTGRES_UNUSABLE && now_ms - c->started_ms >= POSTGRES_REPROBE_MS) {
            c->repeated = true;
            c->started_ms = now_ms;
            postgres_probe_start(&c->probe);
        }
}

static struct postgres_candidate *postgres_probe_all(const struct postgres_searcher *s, uint64_t until_ms)
{
    uint64_t grace_until_ms = UINT64_MAX;
    for (;;) {
        struct postgres_candidate *best = postgres_best(s);
        const uint64_t now_ms = os_now_ms();
        if (best != NULL && grace_until_ms == UINT64_MAX)
            grace_until_ms = now_ms + POSTGRES_GRACE_MS;
        if (postgres_is_decided(s, best, now_ms >= grace_until_ms) || now_ms >= until_ms ||
            atomic_load_explicit(&s->store->primary.closing, memory_order_relaxed))
            return best;
        postgres_reprobe(s, now_ms);
        postgres_poll_candidates(s);
    }
}

/* Joins the errors of all addresses. Those of servers that have answered come first, since the text may be cut. One
 * rejection makes the failure lasting, because the unreachable addresses may never be used, like ::1 of localhost. */
static void postgres_explain_search(const struct postgres_searcher *s, const char *unresolved, store_reason *why)
{
    char text[512] = "";
    const char *state = "";
    bool is_rejected = false;
    for (int answered = 1; answered >= 0; answered--)
        for (struct postgres_candidate *c = s->candidates; c < s->candidates + s->count; c++) {
            if ((c->probe.server.started_us != 0 || c->probe.is_rejected) != answered)
                continue;
            if (c->probe.error[0] == '\0' && postgres_probe_is_pending(&c->probe))
                postgres_probe_fail(&c->probe, POSTGRES_SILENT);
            is_rejected = is_rejected || c->probe.is_rejected;
            state = text[0] == '\0' ? c->probe.state : state;
            strncat(text, c->probe.error, sizeof text - strlen(text) - 1);
        }
    strncat(text, unresolved, sizeof text - strlen(text) - 1);
    postgres_explain(s->store, state, text, why);
    if (s->count > 0 && why->cause != STORE_CAUSE_SPACE)
        why->cause = is_rejected ? STORE_CAUSE_OTHER : STORE_CAUSE_AWAY;
}

struct postgres_conn *postgres_search(const struct postgres *p, const struct postgres_hosts *hosts,
                                      const struct postgres_expected *expected, struct postgres_server *server,
                                      store_reason *why)
{
    const struct postgres_searcher s = {p, expected, must_calloc(hosts->count + 1, sizeof *s.candidates), hosts->count};
    const uint64_t now_ms = os_now_ms();
    for (unsigned i = 0; i < s.count; i++) {
        s.candidates[i] = (struct postgres_candidate){
            .probe = {.store = p, .expected = expected, .server.address = hosts->addresses[i]}, .started_ms = now_ms};
        postgres_probe_start(&s.candidates[i].probe);
    }
    struct postgres_candidate *best = postgres_probe_all(&s, now_ms + hosts->connect_ms);
    struct postgres_conn *conn = NULL;
    if (best != NULL) {
        *server = best->probe.server;
        conn = best->probe.conn;
        best->probe.conn = NULL;
    } else {
        postgres_explain_search(&s, hosts->error, why);
    }
    for (unsigned i = 0; i < s.count; i++)
        postgres_disconnect(s.candidates[i].probe.conn);
    free(s.candidates);
    return conn;
}
