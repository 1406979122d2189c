/* The name-exchange session of the global name server between two newly connected nodes, from init_connect to resolved.
 * The *locker* holds the lock `global` for one session at a time:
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

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/log/limits.h"

/* ---- starting and ending a session ------------------------------------------------------------------------------- */

/* Schedules the locker's next attempt to take the lock. The delay gives the lockers of other nodes a turn. */
static void global_locker_schedule(struct global *g, bool just_synced)
{
    uint64_t known = 0;
    for (const struct peer_state *p = g->peers; p; p = p->next)
        known += p->known;
    const uint64_t wait_ms = known == 0 ? 200 : known < 20 ? 1000 + 100 * known : 3000;
    g->locker_due_ms = g->now_ms + (just_synced ? 0 : wait_ms);
}

static void global_locker_idle(struct global *g)
{
    g->locking = NULL;
    g->locker = LOCKER_IDLE;
    multilock_release(g, &g->locker_lock);
    global_locker_schedule(g, false);
}

void session_clear(struct peer_state *p)
{
    mesh_term_release(&p->peer_locker);
    mesh_term_release(&p->names);
    mesh_term_release(&p->peer_ops);
    mesh_term_release(&p->peer_known);
    items_fini(&p->ops);
    items_init(&p->ops);
    items_fini(&p->res);
    items_init(&p->res);
    p->my_tag = p->peer_tag = 0;
    p->pending = p->locked = p->comparing = p->ops_ready = false;
    p->lock_set = PEER_LOCK_NONE;
    p->uncompared = (struct item_cursor){.left = 0};
    p->clash_ref = 0;
}

void session_start(struct global *g, struct peer_state *p)
{
    if (g->closing || p->known || p->my_tag != 0 || !p->up)
        return;
    assert(!p->pending && g->locking != p);
    p->my_tag = ++g->last_tag;
    const mesh_pid pid = service_pid(g->service, g->config.locker);
    LOCAL_BUF(message);
    int built = mesh_build(&message, "{:init_connect, {8, ~i}, ~a, {:locker, :no_longer_a_pid, %{}, ~p}}", p->my_tag,
                           service_self(g->service), &pid);
    global_cast(g, p, built, &message);
}

static void session_send_cancel(struct global *g, const struct peer_state *p, int64_t tag)
{
    LOCAL_BUF(message);
    global_info(g, p, mesh_build(&message, "{:cancel_connect, ~a, ~i}", service_self(g->service), tag), &message);
}

/* Ends a session at any stage: cancels the peer's side, if it has one, and releases the lock. */
void session_end(struct global *g, struct peer_state *p)
{
    if (p->pending && p->my_tag != 0 && p->up)
        session_send_cancel(g, p, p->peer_tag);
    session_clear(p);
    if (g->locking == p)
        global_locker_idle(g);
}

static void session_restart(struct global *g, struct peer_state *p)
{
    const bool had_one = p->my_tag != 0;
    p->pending = false; /* session_end need not cancel: the peer has already sent or received cancel_connect */
    session_end(g, p);
    if (had_one)
        session_start(g, p);
}

/* Keeps a term from the peer in *where. Returns false if *where is already set, or if out of memory. */
static bool session_save_once(struct global *g, struct peer_state *p, mesh_term term, mesh_term *where)
{
    if (where->len > 0)
        return false;
    if (mesh_term_keep(term, where) == MESH_OK)
        return true;
    g->service->actions->disconnect(g->service->context, mesh_str(p->name));
    return false;
}

static void session_init_connect(struct global *g, struct peer_state *p, uint32_t version, int64_t tag,
                                 mesh_term locker)
{
    if (version < GLOBAL_VERSION) { /* older protocols lack init_connect_ack and would block on locks */
        g->service->actions->disconnect(g->service->context, mesh_str(p->name));
        return;
    }
    if (p->pending) {
        session_send_cancel(g, p, tag);
        session_restart(g, p);
    }
    if (p->my_tag == 0)
        return; /* no session is needed: this node already knows the peer, and in_sync tells it so */
    p->peer_tag = tag;
    p->version = version;
    mesh_term_release(&p->peer_locker);
    if (!session_save_once(g, p, locker, &p->peer_locker))
        return;
    p->pending = true;
    LOCAL_BUF(message);
    global_info(g, p, mesh_build(&message, "{:init_connect_ack, ~a, ~i, ~i}", service_self(g->service), tag, p->my_tag),
                &message);
    if (g->locker == LOCKER_IDLE)
        global_locker_schedule(g, false);
}

static void session_init_connect_ack(struct global *g, struct peer_state *p, int64_t my_tag, int64_t peer_tag)
{
    if (p->my_tag != 0 && p->my_tag == my_tag && p->peer_tag == peer_tag)
        return;
    session_send_cancel(g, p, peer_tag);
    session_restart(g, p);
}

/* ---- the names --------------------------------------------------------------------------------------------------- */

/* Ends the sessions with nodes that became known through another peer. */
static void session_end_for_nodes(struct global *g, mesh_term known)
{
    mesh_term element;
    mesh_bytes node;
    uint32_t version;
    for (struct item_cursor at = items_of(known); items_next(&at, &element);) {
        struct peer_state *q = global_read_known(element, &node, &version) ? peer_find(g, node) : NULL;
        if (!q || q->my_tag == 0 || q == g->locking)
            continue;
        q->pending = false;
        session_end(g, q);
    }
}

/* Completes a session: applies the changes, notifies the previously known nodes and marks the peer as known. */
static void session_finish(struct global *g, struct peer_state *p)
{
    assert(g->locking == p && p->ops_ready);
    mesh_term element, requester, ops, nodes, peer_known = {0};
    LOCAL_ITEMS(added);
    LOCAL_BUF(message);
    if (mesh_match(g->locker_lock.id, "{_, ~t}", &requester) != MESH_OK)
        requester = (mesh_term){0};

    for (struct item_cursor at = items_of(p->peer_ops); items_next(&at, &element);)
        ITEMS_ADD(&p->ops, "~t", element);
    ITEMS_ADD(&added, "{~a, ~u}", p->name, p->version);
    for (struct item_cursor at = items_of(p->peer_known); items_next(&at, &element);)
        ITEMS_ADD(&added, "~t", element);
    if (items_list(&p->ops, &ops) != MESH_OK || items_list(&added, &nodes) != MESH_OK ||
        mesh_build(&message, "{:new_nodes, ~a, ~t, [], ~t, [{:vsn, 8}, {:lock, ~t}]}", service_self(g->service), ops,
                   nodes, g->locker_lock.id) != MESH_OK) {
        g->service->actions->disconnect(g->service->context, mesh_str(p->name)); /* else the peer would wait forever */
        return;
    }
    names_apply(g, ops, requester);
    for (struct peer_state *q = g->peers; q; q = q->next)
        if (q->known && q->up)
            global_cast(g, q, MESH_OK, &message);
    session_end_for_nodes(g, p->peer_known);
    mesh_term_keep(p->peer_known, &peer_known);
    p->pending = false;
    session_end(g, p);
    p->known = p->synced = true;
    global_add_known(g, peer_known);
    global_locker_schedule(g, true);
    mesh_term_release(&peer_known);
}

/* Sends the result of the name comparison, and finishes if the peer's result has arrived. */
static void session_compared(struct global *g, struct peer_state *p)
{
    assert(g->locker == LOCKER_WAITS_END && !p->ops_ready);
    mesh_term res = {0};
    LOCAL_BUF(known);
    LOCAL_BUF(message);
    int built = p->ops.rc ? p->ops.rc : items_list(&p->res, &res);
    if (!built)
        built = global_put_nodes(g, &known, NODES_KNOWN_VERSIONS);
    if (!built)
        built = mesh_build(&message, "{:resolved, ~a, ~t, ~t, :unused, [], ~i}", service_self(g->service), res,
                           mesh_buf_term(&known), p->peer_tag);
    global_cast(g, p, built, &message);
    p->ops_ready = true;
    if (p->peer_ops.len > 0)
        session_finish(g, p);
}

static void session_locked(struct global *g, struct peer_state *p)
{
    assert(g->locking == p && !p->locked);
    assert(g->locker_lock.step == MULTILOCK_HELD);
    LOCAL_BUF(names);
    LOCAL_BUF(message);
    int built = names_put(g, &names);
    if (!built)
        built = mesh_build(&message, "{:exchange, ~a, ~t, [], ~i}", service_self(g->service), mesh_buf_term(&names),
                           p->peer_tag);
    global_cast(g, p, built, &message);
    p->locked = true;
    g->locker = LOCKER_WAITS_END;
    g->locker_since_ms = g->now_ms;
    if (p->names.len > 0 && names_compare(g, p))
        session_compared(g, p);
}

static void session_exchange(struct global *g, struct peer_state *p, mesh_term names)
{
    if (session_save_once(g, p, names, &p->names) && p->locked && names_compare(g, p))
        session_compared(g, p);
}

static void session_resolved(struct global *g, struct peer_state *p, mesh_term ops, mesh_term known)
{
    if (session_save_once(g, p, ops, &p->peer_ops) && session_save_once(g, p, known, &p->peer_known) && p->ops_ready)
        session_finish(g, p);
}

static void session_new_nodes(struct global *g, mesh_term ops, mesh_term nodes, mesh_term extra)
{
    mesh_term element, requester = {0};
    for (struct item_cursor at = items_of(extra); items_next(&at, &element);)
        if (mesh_match(element, "{:lock, {:global, ~t}}", &requester) == MESH_OK)
            break;
    global_add_known(g, nodes);
    names_apply(g, ops, requester);
}

/* ---- the locker -------------------------------------------------------------------------------------------------- */

/* Prepares the lock for a session with the peer. It covers the known nodes, this node and, if `active`, the peer. */
static int global_locker_prepare(struct global *g, struct peer_state *p, bool active)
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

static void global_locker_send_lock_set(struct global *g, const struct peer_state *p, bool set)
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
static void global_locker_handle_peer_lock(struct global *g, struct peer_state *p)
{
    assert(g->locker == LOCKER_WAITS_PEER && g->locking == p);
    const enum peer_lock state = p->lock_set;
    p->lock_set = PEER_LOCK_NONE;
    if (state == PEER_LOCK_SET)
        session_locked(g, p);
    else if (state == PEER_LOCK_FAILED)
        global_locker_idle(g);
}

static void global_locker_on_lock_result(struct global *g, enum multilock_result result)
{
    struct peer_state *p = g->locking;
    if (result == MULTILOCK_PENDING || !p)
        return;
    assert(g->locker == LOCKER_ACTIVE || g->locker == LOCKER_PASSIVE);
    const bool active = g->locker == LOCKER_ACTIVE;
    g->locker_since_ms = g->now_ms;
    if (result == MULTILOCK_FAILED) {
        if (!active)
            global_locker_send_lock_set(g, p, false);
        global_locker_idle(g);
        return;
    }
    global_locker_send_lock_set(g, p, true);
    if (!active) {
        session_locked(g, p);
        return;
    }
    g->locker = LOCKER_WAITS_PEER;
    global_locker_handle_peer_lock(g, p);
}

/* Returns whether all known nodes are connected. A known node without a connection is being dialled. */
bool global_locker_reaches_all(const struct global *g)
{
    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->known && !p->up)
            return false;
    return true;
}

/* Starts locking for a session with a peer. Fails if a known node is unreachable, since that node would never learn of
 * the peer. */
static void global_locker_begin(struct global *g, struct peer_state *p, bool active)
{
    assert(g->locker == LOCKER_IDLE && g->locking == NULL);
    assert(p->pending && p->peer_locker.len > 0);
    g->locking = p;
    g->locker = active ? LOCKER_ACTIVE : LOCKER_PASSIVE;
    g->locker_since_ms = g->now_ms;
    if (!global_locker_reaches_all(g))
        global_locker_on_lock_result(g, MULTILOCK_FAILED);
    else if (global_locker_prepare(g, p, active) != MESH_OK)
        global_locker_idle(g);
    else
        global_locker_on_lock_result(g, multilock_run(g, &g->locker_lock));
}

/* If the locker is idle, starts locking for a peer that has reported its own lock as set. */
static void global_locker_poll(struct global *g)
{
    struct peer_state *p = g->has_lock_sets ? g->peers : NULL;
    for (; p && g->locker == LOCKER_IDLE; p = p->next) {
        const enum peer_lock state = p->lock_set;
        p->lock_set = PEER_LOCK_NONE;
        if (state == PEER_LOCK_SET && p->pending)
            global_locker_begin(g, p, false);
    }
    g->has_lock_sets = p != NULL;
}

/* Picks a random peer with a pending session. */
static struct peer_state *global_locker_pick(struct global *g)
{
    struct peer_state *picked = NULL;
    uint64_t seen = 0;
    for (struct peer_state *p = g->peers; p; p = p->next)
        if (p->pending && !p->known && global_random(g, ++seen) == 0)
            picked = p;
    return picked;
}

static void global_locker_on_lock_set(struct global *g, struct peer_state *p, bool set, int64_t tag)
{
    if (tag != p->my_tag)
        return;
    p->lock_set = set ? PEER_LOCK_SET : PEER_LOCK_FAILED;
    g->has_lock_sets = true;
    if (g->locker == LOCKER_WAITS_PEER && g->locking == p)
        global_locker_handle_peer_lock(g, p);
    global_locker_poll(g);
}

static bool global_locker_on_reply(struct global *g, mesh_bytes node, uint64_t ref, mesh_term value)
{
    bool yes = false;
    if (!g->locking || ref != g->locker_lock.ref)
        return false;
    mesh_match(value, "~o", &yes);
    global_locker_on_lock_result(g, multilock_on_reply(g, &g->locker_lock, node, yes));
    global_locker_poll(g);
    return true;
}

static void global_locker_node_down(struct global *g, mesh_bytes node)
{
    const enum multilock_result result = multilock_node_down(g, &g->locker_lock, node);
    if (g->locking && g->locker <= LOCKER_PASSIVE)
        global_locker_on_lock_result(g, result);
}

/* Releases the lock when a step times out. If the lock was fully acquired, also disconnects the waiting peer. */
static void global_locker_check_timeout(struct global *g)
{
    struct peer_state *p = g->locking;
    if (!p || g->now_ms < g->locker_since_ms + GLOBAL_STEP_MS)
        return;
    limit_reached(g->service->limits, LIMIT_GLOBAL);
    if (g->locker <= LOCKER_PASSIVE) {
        multilock_release(g, &g->locker_lock);
        global_locker_on_lock_result(g, MULTILOCK_FAILED);
        return;
    }
    g->service->actions->disconnect(g->service->context, mesh_str(p->name));
    session_end(g, p);
}

static void global_locker_tick(struct global *g)
{
    global_locker_check_timeout(g);
    global_locker_poll(g);
    if (g->locker != LOCKER_IDLE || g->now_ms < g->locker_due_ms)
        return;
    struct peer_state *p = global_locker_reaches_all(g) && !lock_global_is_set(g) ? global_locker_pick(g) : NULL;
    if (p)
        global_locker_begin(g, p, true);
    else
        global_locker_schedule(g, false);
}

/* ---- incoming messages ------------------------------------------------------------------------------------------- */

/* Handles a gen_cast from the peer's server. Unknown casts are ignored, and so are the obsolete async_del_name and
 * async_del_lock, which monitors have replaced. */
void session_cast(struct global *g, struct peer_state *p, mesh_term message)
{
    mesh_term a, b, c;
    mesh_bytes node;
    int64_t tag;
    uint32_t version;
    bool set;
    if (mesh_match(message, "{:init_connect, {~u, ~i}, ~a, {:locker, _, _, ~t}}", &version, &tag, &node, &a) ==
        MESH_OK) {
        if (service_type(a) == MESH_TYPE_PID && tag != 0)
            session_init_connect(g, p, version, tag, a);
    } else if (mesh_match(message, "{:lock_set, ~t, ~o, _, ~i}", &a, &set, &tag) == MESH_OK) {
        global_locker_on_lock_set(g, p, set, tag);
    } else if (mesh_match(message, "{:exchange, ~a, ~t, _, ~i}", &node, &a, &tag) == MESH_OK) {
        if (tag == p->my_tag && tag != 0)
            session_exchange(g, p, a);
    } else if (mesh_match(message, "{:resolved, ~a, ~t, ~t, _, _, ~i}", &node, &a, &b, &tag) == MESH_OK) {
        if (tag == p->my_tag && tag != 0)
            session_resolved(g, p, a, b);
    } else if (mesh_match(message, "{:new_nodes, ~a, ~t, _, ~t, ~t}", &node, &a, &b, &c) == MESH_OK) {
        session_new_nodes(g, a, b, c);
    } else if (mesh_match(message, "{:in_sync, ~a, _}", &node) == MESH_OK) {
        p->synced = true;
        p->pending = false;
        session_end(g, p);
    }
    global_locker_poll(g);
}

bool session_info(struct global *g, struct peer_state *p, mesh_term message)
{
    mesh_bytes node;
    int64_t my_tag, peer_tag;
    if (mesh_match(message, "{:init_connect_ack, ~a, ~i, ~i}", &node, &my_tag, &peer_tag) == MESH_OK) {
        session_init_connect_ack(g, p, my_tag, peer_tag);
    } else if (mesh_match(message, "{:cancel_connect, ~a, ~i}", &node, &my_tag) == MESH_OK) {
        if (my_tag == p->my_tag && my_tag != 0)
            session_restart(g, p);
    } else {
        return false;
    }
    global_locker_poll(g);
    return true;
}

/* Returns the peer whose session waits for another node to resolve a name clash, or NULL. Only g->locking can be that
 * peer, because names are compared under the lock. */
static struct peer_state *session_find_clash(const struct global *g)
{
    return g->locking && g->locking->clash_ref != 0 ? g->locking : NULL;
}

/* Handles the reply to a gen_call. Returns false unless it answers the locker, or a request to resolve a name clash. */
bool session_on_reply(struct global *g, struct peer_state *p, uint64_t ref, mesh_term value)
{
    const mesh_bytes node = mesh_str(p->name);
    if (global_locker_on_reply(g, node, ref, value))
        return true;
    struct peer_state *q = session_find_clash(g);
    if (!q || q->clash_ref != ref || !bytes_equal_text(node, q->clash_node))
        return false;
    if (names_on_clash_reply(g, q, value))
        session_compared(g, q);
    global_locker_poll(g);
    return true;
}

static void session_on_clash_timeout(struct global *g, struct peer_state *p)
{
    LOCAL_BUF(badrpc);
    if (mesh_build(&badrpc, "{:badrpc, :nodedown}") != MESH_OK)
        session_end(g, p);
    else if (names_on_clash_reply(g, p, mesh_buf_term(&badrpc)))
        session_compared(g, p);
}

void session_node_down(struct global *g, mesh_bytes node)
{
    struct peer_state *p = session_find_clash(g);
    if (p && bytes_equal_text(node, p->clash_node))
        session_on_clash_timeout(g, p);
    global_locker_node_down(g, node);
}

void session_tick(struct global *g)
{
    struct peer_state *p = session_find_clash(g);
    if (p && g->now_ms >= p->clash_ms + GLOBAL_CLASH_MS)
        session_on_clash_timeout(g, p);
    global_locker_tick(g);
}
