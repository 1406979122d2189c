/* The locker of the global name server: holds the lock `global` for one name-exchange session at a time.
 *
 *    state        action                                             next state
 *    IDLE         picks a peer with a session after a delay          ACTIVE
 *                 receives a peer's lock_set true                    PASSIVE
 *    ACTIVE       locks the boss, both nodes, the other known nodes  WAITS_PEER after sending lock_set, or IDLE
 *    PASSIVE      locks the boss, this node, the other known nodes   WAITS_END after sending lock_set, or IDLE
 *    WAITS_PEER   waits for the peer's lock_set                      true: WAITS_END; false: IDLE
 *    WAITS_END    waits while the names are exchanged                IDLE when the session ends
 *
 * The lock's requester is the pair of both lockers' pids, so both can hold it on the same nodes. It is released only
 * after new_nodes is sent, so that later requests are served after that message, or when the session ends early. */
#include "net/otp/global_state.h"

#include <assert.h>

#include "base/term/local_buf.h"
#include "base/util/log/limits.h"

/* Schedules the locker's next attempt to take the lock. The delay gives the lockers of other nodes a turn. */
void locker_schedule(struct global *g, bool just_synced)
{
    uint64_t known = 0;
    for (const struct peer_state *p = g->peers; p; p = p->next)
        known += p->known;
    const uint64_t wait_ms = known == 0 ? 200 : known < 20 ? 1000 + 100 * known : 3000;
    g->locker_due_ms = g->now_ms + (just_synced ? 0 : wait_ms);
}

void locker_idle(struct global *g)
{
    g->locking = NULL;
    g->locker = LOCKER_IDLE;
    multilock_release(g, &g->locker_lock);
    locker_schedule(g, false);
}

/* Prepares the lock for a session with the peer. It covers the known nodes, this node and, if `active`, the peer. */
static int locker_prepare(struct global *g, struct peer_state *p, bool active)
{
    LOCAL_BUF(buf);
    LOCAL_BUF(requester);
    int error = service_put_pid(g->service, &buf, g->config.locker);
    const mesh_term own = mesh_buf_term(&buf);
    const bool own_first = !error && mesh_term_compare(own, p->peer_locker) < 0;
    if (!error)
        error = mesh_build(&requester, "[~t, ~t]", own_first ? own : p->peer_locker, own_first ? p->peer_locker : own);
    g->locker_lock.pid = g->config.locker;
    return error ? error
                 : multilock_start(g, &g->locker_lock, mesh_buf_term(&requester), MULTILOCK_PAIR, active ? p : NULL);
}

static void locker_send_lock_set(struct global *g, const struct peer_state *p, bool set)
{
    const mesh_pid pid = service_pid(g->service, g->config.locker);
    LOCAL_BUF(known);
    LOCAL_BUF(message);
    int built = global_put_nodes(g, &known, NODES_KNOWN);
    if (!built)
        built = mesh_build(&message, "{:lock_set, ~p, ~o, ~t, ~i}", &pid, set, mesh_buf_term(&known), p->peer_tag);
    global_cast(g, p, built, &message);
}

/* Handles the peer's lock_set message, which says whether its locker got the lock. The state is WAITS_PEER. */
static void locker_handle_peer_lock(struct global *g, struct peer_state *p)
{
    assert(g->locker == LOCKER_WAITS_PEER && g->locking == p);
    const enum peer_lock state = p->lock_set;
    p->lock_set = PEER_LOCK_NONE;
    if (state == PEER_LOCK_SET)
        session_locked(g, p);
    else if (state == PEER_LOCK_FAILED)
        locker_idle(g);
}

static void locker_on_lock_result(struct global *g, enum multilock_result result)
{
    struct peer_state *p = g->locking;
    if (result == MULTILOCK_PENDING || !p)
        return;
    assert(g->locker == LOCKER_ACTIVE || g->locker == LOCKER_PASSIVE);
    const bool active = g->locker == LOCKER_ACTIVE;
    g->locker_since_ms = g->now_ms;
    if (result == MULTILOCK_FAILED) {
        if (!active)
            locker_send_lock_set(g, p, false);
        locker_idle(g);
        return;
    }
    locker_send_lock_set(g, p, true);
    if (!active) {
        session_locked(g, p);
        return;
    }
    g->locker = LOCKER_WAITS_PEER;
    locker_handle_peer_lock(g, p);
}

/* Returns whether all known nodes are connected. A known node without a connection is being dialled. */
bool locker_reaches_all(const struct global *g)
{
    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->known && !p->up)
            return false;
    return true;
}

/* Starts locking for a session with a peer. Fails if a known node is unreachable, since that node would never learn of
 * the peer. */
static void locker_begin(struct global *g, struct peer_state *p, bool active)
{
    assert(g->locker == LOCKER_IDLE && g->locking == NULL);
    assert(p->pending && p->peer_locker.len > 0);
    g->locking = p;
    g->locker = active ? LOCKER_ACTIVE : LOCKER_PASSIVE;
    g->locker_since_ms = g->now_ms;
    if (!locker_reaches_all(g))
        locker_on_lock_result(g, MULTILOCK_FAILED);
    else if (locker_prepare(g, p, active) != MESH_OK)
        locker_idle(g);
    else
        locker_on_lock_result(g, multilock_run(g, &g->locker_lock));
}

/* If the locker is idle, starts locking for a peer that has reported its own lock as set. */
void locker_poll(struct global *g)
{
    struct peer_state *p = g->has_lock_sets ? g->peers : NULL;
    for (; p && g->locker == LOCKER_IDLE; p = p->next) {
        const enum peer_lock state = p->lock_set;
        p->lock_set = PEER_LOCK_NONE;
        if (state == PEER_LOCK_SET && p->pending)
            locker_begin(g, p, false);
    }
    g->has_lock_sets = p != NULL;
}

/* Picks a random peer with a pending session. */
static struct peer_state *locker_pick(struct global *g)
{
    struct peer_state *picked = NULL;
    uint64_t seen = 0;
    for (struct peer_state *p = g->peers; p; p = p->next)
        if (p->pending && !p->known && global_random(g, ++seen) == 0)
            picked = p;
    return picked;
}

void locker_on_lock_set(struct global *g, struct peer_state *p, bool set, int64_t tag)
{
    if (tag != p->my_tag)
        return;
    p->lock_set = set ? PEER_LOCK_SET : PEER_LOCK_FAILED;
    g->has_lock_sets = true;
    if (g->locker == LOCKER_WAITS_PEER && g->locking == p)
        locker_handle_peer_lock(g, p);
    locker_poll(g);
}

bool locker_on_reply(struct global *g, mesh_bytes node, uint64_t ref, mesh_term value)
{
    bool yes = false;
    if (!g->locking || ref != g->locker_lock.ref)
        return false;
    mesh_match(value, "~o", &yes);
    locker_on_lock_result(g, multilock_on_reply(g, &g->locker_lock, node, yes));
    locker_poll(g);
    return true;
}

void locker_node_down(struct global *g, mesh_bytes node)
{
    const enum multilock_result result = multilock_node_down(g, &g->locker_lock, node);
    if (g->locking && g->locker <= LOCKER_PASSIVE)
        locker_on_lock_result(g, result);
}

/* Releases the lock when a step times out. If the lock was fully acquired, also disconnects the waiting peer. */
static void locker_check_timeout(struct global *g)
{
    struct peer_state *p = g->locking;
    if (!p || g->now_ms < g->locker_since_ms + GLOBAL_STEP_MS)
        return;
    limit_reached(g->service->limits, LIMIT_GLOBAL);
    if (g->locker <= LOCKER_PASSIVE) {
        multilock_release(g, &g->locker_lock);
        locker_on_lock_result(g, MULTILOCK_FAILED);
        return;
    }
    g->service->actions->disconnect(g->service->context, mesh_str(p->name));
    session_end(g, p);
}

void locker_tick(struct global *g)
{
    locker_check_timeout(g);
    locker_poll(g);
    if (g->locker != LOCKER_IDLE || g->now_ms < g->locker_due_ms)
        return;
    struct peer_state *p = locker_reaches_all(g) && !lock_global_is_set(g) ? locker_pick(g) : NULL;
    if (p)
        locker_begin(g, p, true);
    else
        locker_schedule(g, false);
}
