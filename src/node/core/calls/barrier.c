/* Holds back the states of moving processes until their casts have arrived or are announced: see barrier.h. */
#include "node/core/calls/barrier.h"

#include "actor/runtime/runtime.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "node/core/events.h"
#include "node/core/links.h"
#include "node/core/membership.h"
#include "node/core/node.h"

/* The pause before the next census is the time since the last barrier divided by BARRIER_PAUSE_FRACTION, and is kept
 * between the minimum and the maximum. */
enum { BARRIER_PAUSE_FRACTION = 8, BARRIER_PAUSE_MIN_MS = 2, BARRIER_PAUSE_MAX_MS = 100 };

/* Returns the next link to a C node after *slot, or NULL. */
static struct node_link *barrier_next_link(const struct membership *m, uint16_t *slot)
{
    while (++*slot < m->pending.end)
        if (m->links[*slot] != NULL && m->links[*slot]->kind == CLUSTER_C && link_pending(m->links[*slot]) != NULL)
            return m->links[*slot];
    return NULL;
}

static void barrier_wake(struct membership *m)
{
    m->barrier.has_news = true;
    runner_wake(m);
}

void barrier_give_up(struct membership *m, const char *node)
{
    if (!m->closed)
        bytes_to_text(m->barrier.overdue, mesh_str(node));
}

/* ---- Asking peers ---- */

/* Queues a SYNC for a peer, unless the peer is late and has yet to confirm an earlier one. */
static void barrier_ask(struct node_link *link)
{
    struct peer_barrier *peer = &link->barrier;
    if (peer->is_late && peer->number != 0)
        return;
    peer->number = ++link->m->last_number;
    peer->asked_ns = clock_now_ns();
    peer->casts = pending_count_casts(link_pending(link));
    event_enqueue(link, EVENT_SEND_SYNC, NULL, peer->number);
}

void barrier_receive_parked(struct node_link *from, const struct straggler_message *message)
{
    for (uint32_t i = 0; i < message->count; i++)
        straggler_set_add(&from->barrier.arriving, message->items[i]);
}

/* A peer that is still late is asked again, so that it is not late for the next drain if it has recovered by then. */
void barrier_receive_synced(struct node_link *from)
{
    struct peer_barrier *peer = &from->barrier;
    straggler_set_move(&peer->parked, &peer->arriving);
    if (peer->number == 0 || from->synced < peer->number)
        return;
    peer->number = 0;
    peer->is_late = peer->is_late && clock_now_ns() >= peer->asked_ns + BARRIER_WAIT_MS * NS_PER_MS;
    if (peer->is_late && !from->m->closed)
        barrier_ask(from);
    barrier_wake(from->m);
}

static bool barrier_awaits_reply(const struct membership *m)
{
    uint16_t slot = 0;
    for (const struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;)
        if (link->barrier.number != 0 && !link->barrier.is_late)
            return true;
    return false;
}

uint64_t barrier_progress_ns(const struct membership *m)
{
    const bool is_open = m->barrier.phase == BARRIER_COUNTING || m->barrier.phase == BARRIER_ANNOUNCING;
    return is_open ? recalls_backlog_deadline_ns(m, m->barrier.began_ns, 0) : 0;
}

/* Postpones the deadline for the peers whose reply may be queued behind large messages or snapshots. */
static void barrier_extend(struct membership *m)
{
    struct barrier *b = &m->barrier;
    uint16_t slot = 0;
    b->due_ns = max_u64(b->due_ns, min_u64(recalls_backlog_deadline_ns(m, b->began_ns, BARRIER_WAIT_MS),
                                           b->queued_ns + BARRIER_LARGE_MS * NS_PER_MS));
    for (const struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;)
        if (link->barrier.number != 0 && !link->barrier.is_late &&
            clock_boot_ms() < cluster_peer_progress_ms(m->cluster, slot) + BARRIER_WAIT_MS)
            b->due_ns = max_u64(b->due_ns, link->barrier.asked_ns + BARRIER_BACKLOG_MS * NS_PER_MS);
}

static void barrier_give_up_replies(struct membership *m)
{
    uint16_t slot = 0;
    for (struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;) {
        link->barrier.is_late = link->barrier.number != 0;
        if (link->barrier.is_late)
            barrier_give_up(m, link->self.node);
    }
}

/* ---- The census ---- */

/* Collects the receivers of the waiting casts that have come over one link, or are local if `origin` is NULL. */
struct barrier_search {
    const struct node_link *origin;
    struct straggler_set *set;
    const struct request *last; /* the cast that was added last, or NULL */
};

static void barrier_add(struct straggler_set *set, const struct request *q)
{
    straggler_set_add(set, (struct straggler){straggler_key(q->capability, q->module, q->hash), q->stamp});
}

/* Adds the receiver of a waiting cast to the search's set. A peer's cast that was never parked is skipped, because it
 * arrived after the SYNC. Most casts follow an older one to the same receiver, so no key is computed for them. */
static void barrier_visit(void *context, struct request *q)
{
    struct barrier_search *search = context;
    const struct request *last = search->last;
    if (!q->cast || q->from != search->origin || (q->from != NULL && (!q->direct || q->parked_ns == 0)))
        return;
    q->is_straggler |= q->from != NULL && q->stamp < q->from->stragglers.barrier_stamp;
    if (last != NULL && last->stamp <= q->stamp && request_has_same_receiver(q, last))
        return;
    barrier_add(search->set, q);
    search->last = q;
}

void barrier_count(struct membership *m, const struct request *q)
{
    if (q->cast && (m->barrier.phase == BARRIER_COUNTING || m->barrier.phase == BARRIER_RECOUNTING))
        barrier_add(&m->barrier.found, q);
}

static void barrier_begin_census(struct membership *m, enum barrier_phase phase, uint64_t now_ns)
{
    struct barrier *b = &m->barrier;
    const bool asks_all = phase == BARRIER_COUNTING && routing_take_sent(&m->runtime->routing);
    uint16_t slot = 0;
    b->phase = phase;
    b->due_ns = now_ns + BARRIER_WAIT_MS * NS_PER_MS;
    straggler_set_clear(&b->found);
    if (m->requests.own_casts > 0)
        request_visit_waiting(m, barrier_visit, &(struct barrier_search){.set = &b->found});
    for (struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;)
        if (asks_all || link->barrier.parked.count > 0 ||
            link->barrier.casts != pending_count_casts(link_pending(link)))
            barrier_ask(link);
}

static void barrier_add_older(struct straggler_set *to, const struct straggler_set *from, uint64_t stamp)
{
    for (uint32_t i = 0; i < from->count; i++)
        if (from->items[i].stamp < stamp)
            straggler_set_add(to, from->items[i]);
    to->is_partial |= from->is_partial;
}

/* Turns the result of the census into the list of stragglers, and sends that to the peers if they need it. A new
 * barrier's list has a new stamp, so the peers must confirm it unless it is empty. For a late peer, the census uses
 * that peer's last report. */
static void barrier_end_census(struct membership *m, uint64_t now_ns)
{
    struct barrier *b = &m->barrier;
    struct straggler_set list = {0};
    uint16_t slot = 0;
    barrier_add_older(&list, &b->found, b->stamp);
    straggler_set_clear(&b->found);
    for (const struct node_link *link; (link = barrier_next_link(m, &slot)) != NULL;)
        barrier_add_older(&list, &link->barrier.parked, b->stamp);
    straggler_set_sort(&list);
    if (list.is_partial)
        barrier_give_up(m, m->runtime->name);
    const bool announces = b->phase == BARRIER_COUNTING && list.count > 0;
    const bool sends = announces || !straggler_set_equal(&list, &b->listed);
    straggler_set_move(&b->listed, &list);
    slot = 0;
    for (struct node_link *link; sends && (link = barrier_next_link(m, &slot)) != NULL;) {
        event_enqueue(link, EVENT_SEND_STRAGGLERS, NULL, 0);
        if (announces)
            barrier_ask(link);
    }
    if (announces) {
        b->phase = BARRIER_ANNOUNCING;
        b->due_ns = max_u64(b->due_ns, now_ns + BARRIER_ANNOUNCE_MS * NS_PER_MS);
    }
}

/* ---- Phases ---- */

static void barrier_begin(struct membership *m, uint64_t now_ns)
{
    struct barrier *b = &m->barrier;
    b->is_wanted = false;
    b->queued_ns = now_ns < b->passed_ns + BARRIER_PAUSE_MAX_MS * NS_PER_MS ? b->began_ns : now_ns;
    b->began_ns = now_ns;
    b->stamp = min_u64(membership_clock(m) + 1, INT64_MAX - 1);
    membership_observe_clock(m, b->stamp);
    barrier_begin_census(m, BARRIER_COUNTING, now_ns);
    m->runner.needs_run = true; /* the cluster can now send the snapshots, or else release the next shards */
}

static void barrier_end_phase(struct membership *m, uint64_t now_ns)
{
    struct barrier *b = &m->barrier;
    const enum barrier_phase phase = b->phase;
    const uint64_t pause_ns = (now_ns - b->began_ns) / BARRIER_PAUSE_FRACTION;
    barrier_give_up_replies(m);
    if (phase != BARRIER_ANNOUNCING)
        barrier_end_census(m, now_ns);
    if (b->phase != phase)
        return;
    if (phase != BARRIER_RECOUNTING) {
        cluster_pass_barrier(m->cluster);
        b->passed_ns = now_ns;
        m->runner.needs_run = true;
    }
    b->phase = BARRIER_IDLE;
    b->due_ns = now_ns + min_u64(max_u64(pause_ns, BARRIER_PAUSE_MIN_MS * NS_PER_MS), BARRIER_PAUSE_MAX_MS * NS_PER_MS);
}

bool barrier_is_ending(const struct membership *m)
{
    return m->closed || crash_has_happened(m->runtime);
}

uint64_t barrier_due_ns(const struct membership *m)
{
    const struct barrier *b = &m->barrier;
    return b->phase != BARRIER_IDLE || (b->listed.count > 0 && !barrier_is_ending(m)) ? b->due_ns : UINT64_MAX;
}

void barrier_request(struct membership *m)
{
    m->barrier.is_wanted = true;
    barrier_wake(m);
}

void barrier_run(struct membership *m)
{
    struct barrier *b = &m->barrier;
    const bool has_news = b->has_news, may_begin = b->phase == BARRIER_IDLE || b->phase == BARRIER_RECOUNTING;
    b->has_news = false;
    if (node_has_reached(m->node, NODE_SENDING_OUTPUT))
        return;
    const bool begins = may_begin && (cluster_begin_barrier(m->cluster) || b->is_wanted);
    if (!begins && barrier_due_ns(m) == UINT64_MAX)
        return;
    const uint64_t now_ns = clock_now_ns();
    if (begins)
        barrier_begin(m, now_ns);
    else if (b->phase == BARRIER_IDLE && now_ns >= b->due_ns)
        barrier_begin_census(m, BARRIER_RECOUNTING, now_ns);
    else if (!has_news && now_ns < b->due_ns && !barrier_is_ending(m))
        return;
    if (b->phase != BARRIER_IDLE && now_ns >= b->due_ns)
        barrier_extend(m);
    while (b->phase != BARRIER_IDLE && (now_ns >= b->due_ns || barrier_is_ending(m) || !barrier_awaits_reply(m)))
        barrier_end_phase(m, now_ns);
}

void barrier_fini(struct barrier *barrier)
{
    straggler_set_clear(&barrier->listed);
    straggler_set_clear(&barrier->found);
}

/* ---- Logging and sending; without the lock ---- */

void barrier_log(struct membership *m)
{
    struct barrier *b = &m->barrier;
    if (b->overdue[0] != '\0')
        log_limited(&m->runtime->log, &b->log_limit, clock_now_ns(), MESH_LOG_WARN,
                    "wait for a peer's casts timed out; messages may be out of order",
                    log_name("peer", mesh_str(b->overdue)));
    b->overdue[0] = '\0';
}

/* Sends a set in as many messages as it needs. A failure closes the link, since the peer relies on every message. A
 * list of stragglers must precede the snapshots. A report of parked casts must arrive after the previous SYNCED, and
 * before the SYNCED that ends the report. */
static void barrier_send(struct node_link *to, const struct straggler_set *set, enum straggler_part part)
{
    const struct transport_ops *ops = to->m->transport.ops;
    struct straggler_message message = {.stamp = to->m->barrier.stamp};
    const struct send_options opts = {
        .rank = SEND_FORCED, .fence = part == STRAGGLERS_PARKED, .urgent = part != STRAGGLERS_PARKED};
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
            rc = ops->send(to->peer, mesh_buf_bytes(&out), NULL, opts);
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

void barrier_send_parked(struct node_link *to)
{
    struct membership *m = to->m;
    struct straggler_set parked = {0};
    pthread_mutex_lock(&m->lock);
    if (to->waiting_casts > 0)
        request_visit_waiting(m, barrier_visit, &(struct barrier_search){.origin = to, .set = &parked});
    pthread_mutex_unlock(&m->lock);
    straggler_set_sort(&parked);
    if (parked.count > 0)
        barrier_send(to, &parked, STRAGGLERS_PARKED);
    straggler_set_clear(&parked);
}
