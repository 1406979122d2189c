/* Holds back the states of moving processes until their casts have arrived or are announced: see barrier.h. */
#include "node/core/calls/barrier.h"

#include "actor/runtime/runtime.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "node/core/events.h"
#include "node/core/links.h"
#include "node/core/membership.h"

/* The pause before a census is this fraction of the time since the last barrier, within these bounds. */
enum { BARRIER_PAUSE_FRACTION = 8, BARRIER_PAUSE_MIN_MS = 2, BARRIER_PAUSE_MAX_MS = 100 };

/* Returns the next link to a C node after *slot, or NULL. */
static struct node_link *barrier_next_link(const struct membership *m, uint16_t *slot)
{
    while (++*slot < m->pending.end)
        if (m->links[*slot] != NULL && m->links[*slot]->kind == CLUSTER_C && link_pending(m->links[*slot]) != NULL)
            return m->links[*slot];
    return NULL;
}

/* ---- The census ---- */

static void barrier_add(struct barrier *b, struct straggler item)
{
    if (b->phase == BARRIER_COUNTING ||
        (b->phase == BARRIER_RECOUNTING && straggler_set_find(&b->listed, item.key) != NULL))
        straggler_set_add(&b->found, item);
}

void barrier_count(struct membership *m, const struct request *q)
{
    if (q->cast && q->from == NULL && q->stamp < m->barrier.stamp)
        barrier_add(&m->barrier, (struct straggler){straggler_key(q->capability, q->module, q->hash), q->stamp});
}

static void barrier_visit_local(void *context, struct request *q)
{
    barrier_count(context, q);
}

void barrier_receive_parked(struct node_link *from, const struct straggler_message *message)
{
    from->has_parked = true;
    for (uint32_t i = 0; i < message->count; i++)
        barrier_add(&from->m->barrier, (struct straggler){message->items[i].key, 0});
}

static void barrier_ask(struct node_link *link)
{
    link->barrier_number = ++link->m->last_number;
    event_enqueue(link, EVENT_SEND_SYNC, NULL, link->barrier_number);
}

static void barrier_begin_census(struct membership *m, enum barrier_phase phase, uint64_t now_ns)
{
    uint16_t slot = 0;
    m->barrier.phase = phase;
    m->barrier.due_ns = now_ns + BARRIER_WAIT_MS * NS_PER_MS;
    straggler_set_clear(&m->barrier.found);
    request_visit_waiting(m, barrier_visit_local, m);
    for (struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;) {
        struct membership_stats stats = {0};
        pending_add_stats(link_pending(link), &stats);
        if (stats.sent != link->barrier_sent || link->has_parked || link->synced < link->barrier_number)
            barrier_ask(link);
        link->barrier_sent = stats.sent;
        link->has_parked = false;
    }
}

/* Makes the result of the census the list, and sends it if the peers need it. A barrier always has a new stamp for
 * them. If replies are missing, the earlier stragglers may remain too. */
static void barrier_end_census(struct membership *m, bool is_confirmed)
{
    struct barrier *b = &m->barrier;
    uint16_t slot = 0;
    for (uint32_t i = 0; !is_confirmed && i < b->listed.count; i++)
        straggler_set_add(&b->found, b->listed.items[i]);
    straggler_set_sort(&b->found);
    const bool announces = b->phase == BARRIER_COUNTING && b->found.count > 0;
    const bool sends = announces || !straggler_set_equal(&b->found, &b->listed);
    straggler_set_move(&b->listed, &b->found);
    for (struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;) {
        link->has_parked |= link->synced < link->barrier_number && b->listed.count > 0;
        if (sends)
            event_enqueue(link, EVENT_SEND_STRAGGLERS, NULL, 0);
        if (announces)
            barrier_ask(link);
    }
    if (announces)
        b->phase = BARRIER_ANNOUNCING;
}

/* ---- Phases ---- */

static bool barrier_is_confirmed(const struct membership *m)
{
    uint16_t slot = 0;
    for (const struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;)
        if (link->synced < link->barrier_number)
            return false;
    return true;
}

static void barrier_rest(struct membership *m, uint64_t now_ns)
{
    struct barrier *b = &m->barrier;
    const uint64_t pause_ns = (now_ns - b->began_ns) / BARRIER_PAUSE_FRACTION;
    uint16_t slot = 0;
    for (struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;)
        link->barrier_number = 0;
    if (b->phase != BARRIER_RECOUNTING) {
        cluster_pass_barrier(m->cluster);
        runner_wake_for_cluster(m);
    }
    b->phase = BARRIER_IDLE;
    b->due_ns = now_ns + min_u64(max_u64(pause_ns, BARRIER_PAUSE_MIN_MS * NS_PER_MS), BARRIER_PAUSE_MAX_MS * NS_PER_MS);
}

/* Ends the phase. The runner sends a new list before it calls barrier_run again, so that precedes the snapshots. */
static bool barrier_end_phase(struct membership *m, bool is_confirmed, uint64_t now_ns)
{
    const enum barrier_phase phase = m->barrier.phase;
    if (phase != BARRIER_ANNOUNCING)
        barrier_end_census(m, is_confirmed);
    if (m->barrier.phase == phase)
        barrier_rest(m, now_ns);
    return phase != BARRIER_RECOUNTING && (!is_confirmed || m->barrier.listed.is_partial);
}

bool barrier_run(struct membership *m, uint64_t now_ns)
{
    struct barrier *b = &m->barrier;
    const bool is_ending = m->closed || crash_has_happened(m->runtime);
    bool gives_up = false;
    if (m->has_ended)
        return false;
    if ((b->phase == BARRIER_IDLE || b->phase == BARRIER_RECOUNTING) && cluster_begin_barrier(m->cluster)) {
        b->began_ns = now_ns;
        b->stamp = ++m->stragglers.clock;
        barrier_begin_census(m, BARRIER_COUNTING, now_ns);
    } else if (b->phase == BARRIER_IDLE && b->listed.count > 0 && now_ns >= b->due_ns && !is_ending) {
        barrier_begin_census(m, BARRIER_RECOUNTING, now_ns);
    }
    const bool is_confirmed = b->phase != BARRIER_IDLE && barrier_is_confirmed(m);
    if (b->phase != BARRIER_IDLE && (is_confirmed || is_ending || now_ns >= b->due_ns))
        gives_up = barrier_end_phase(m, is_confirmed, now_ns) && !is_ending;
    if (b->phase == BARRIER_ANNOUNCING && barrier_is_confirmed(m)) /* there is no peer */
        barrier_rest(m, now_ns);
    if (!is_ending && (b->phase != BARRIER_IDLE || b->listed.count > 0))
        runner_wake_at(m, b->due_ns);
    return gives_up;
}

void barrier_fini(struct barrier *barrier)
{
    straggler_set_clear(&barrier->listed);
    straggler_set_clear(&barrier->found);
}

/* ---- Sending; without the lock ---- */

/* Sends a set in as many messages as it needs. A failure closes the link, since the peer relies on each of them. */
static void barrier_send(struct node_link *to, const struct straggler_set *set, enum straggler_part part)
{
    const struct transport_ops *ops = to->m->transport.ops;
    struct straggler_message message = {.stamp = to->m->barrier.stamp};
    uint32_t sent = 0;
    mesh_buf out;
    int rc;
    mesh_buf_init(&out);
    do {
        message.count = (uint32_t)min_u64(set->count - sent, STRAGGLER_MESSAGE_ITEMS);
        for (uint32_t i = 0; i < message.count; i++)
            message.items[i] = set->items[sent++];
        message.part = part == STRAGGLERS_LAST && sent < set->count ? STRAGGLERS_MORE : part;
        rc = straggler_message_write(&message, &out);
        if (rc == MESH_OK)
            rc = ops->send(to->peer, mesh_buf_bytes(&out), NULL,
                           (struct send_options){.rank = SEND_FORCED, .urgent = true});
    } while (rc == MESH_OK && sent < set->count);
    if (rc != MESH_OK)
        ops->close(to->peer);
    mesh_buf_fini(&out);
}

/* Only the runner writes the list and the stamp, so it may read them without the lock. */
void barrier_send_list(struct node_link *to)
{
    barrier_send(to, &to->m->barrier.listed, STRAGGLERS_LAST);
}

struct barrier_report {
    const struct node_link *origin;
    struct straggler_set parked;
};

/* A cast that is queued and has never waited has come after the SYNC. */
static void barrier_visit_foreign(void *context, struct request *q)
{
    struct barrier_report *report = context;
    if (q->from != report->origin || !q->cast || !q->direct || q->parked_ns == 0)
        return;
    q->is_straggler = true;
    straggler_set_add(&report->parked, (struct straggler){straggler_key(q->capability, q->module, q->hash), 0});
}

void barrier_send_parked(struct node_link *to)
{
    struct membership *m = to->m;
    struct barrier_report report = {.origin = to};
    pthread_mutex_lock(&m->lock);
    if (m->requests.foreign > 0)
        request_visit_waiting(m, barrier_visit_foreign, &report);
    pthread_mutex_unlock(&m->lock);
    straggler_set_sort(&report.parked);
    if (report.parked.count > 0)
        barrier_send(to, &report.parked, STRAGGLERS_PARKED);
    straggler_set_clear(&report.parked);
}
