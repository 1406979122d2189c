/* Entry points of the global name server: peer tracking, lost connections, message dispatch and the periodic tick. */
#include "net/otp/global_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "base/util/siphash.h"

/* ---- helpers ----------------------------------------------------------------------------------------------------- */

/* Returns a pseudo-random number less than `below`, from splitmix64. */
uint64_t global_random(struct global *g, uint64_t below)
{
    uint64_t z = g->random += UINT64_C(0x9E3779B97F4A7C15);
    z = (z ^ z >> 30) * UINT64_C(0xBF58476D1CE4E5B9);
    z = (z ^ z >> 27) * UINT64_C(0x94D049BB133111EB);
    return (z ^ z >> 31) % below;
}

bool global_is_self(const struct global *g, mesh_bytes name)
{
    return bytes_equal(service_self(g->service), name);
}

int global_put_ref(struct global *g, mesh_buf *buf, uint64_t ref)
{
    mesh_ref r = {.creation = g->service->creation,
                  .count = 3,
                  .words = {(uint32_t)ref, (uint32_t)(ref >> 32), g->config.ref_word}};
    memcpy(r.node, g->service->self, sizeof g->service->self);
    return mesh_put_ref(buf, &r);
}

static const char global_server_name[] = "global_name_server";

void global_info(struct global *g, const struct peer_state *p, int built, const mesh_buf *message)
{
    service_send_name(g->service, mesh_str(p->name), g->config.server, global_server_name, built, message);
}

/* Sends a message to the peer's global name server as a gen_cast. */
void global_cast(struct global *g, const struct peer_state *p, int built, const mesh_buf *message)
{
    LOCAL_BUF(cast);
    if (built == MESH_OK)
        built = mesh_build(&cast, "{:\"$gen_cast\", ~t}", mesh_buf_term(message));
    global_info(g, p, built, &cast);
}

/* Sends a gen_call to a registered name on another node. The reply {Ref, Value} goes to the local process `from`. */
void global_send_call(struct global *g, mesh_bytes node, const char *name, uint64_t from, uint64_t ref,
                      mesh_term request)
{
    const mesh_pid pid = service_pid(g->service, from);
    LOCAL_BUF(message);
    LOCAL_BUF(tag);
    int error = global_put_ref(g, &tag, ref);
    if (!error)
        error = mesh_build(&message, "{:\"$gen_call\", {~p, ~t}, ~t}", &pid, mesh_buf_term(&tag), request);
    service_send_name(g->service, node, from, name, error, &message);
}

/* ---- peers ------------------------------------------------------------------------------------------------------- */

static uint64_t global_hash_name(const struct global *g, mesh_bytes name)
{
    return siphash24((struct siphash_key){g->config.seed, 0}, name.data, name.len);
}

struct peer_state *peer_find(const struct global *g, mesh_bytes name)
{
    for (struct hash_node *n = hash_table_find(&g->by_name, global_hash_name(g, name)); n; n = hash_table_find_next(n))
        if (bytes_equal_text(name, container_of(n, struct peer_state, by_name)->name))
            return container_of(n, struct peer_state, by_name);
    return NULL;
}

bool global_is_member(const struct global *g, mesh_bytes peer)
{
    const struct peer_state *p = peer_find(g, peer);
    return p && p->up;
}

struct peer_state *peer_get(struct global *g, mesh_bytes name)
{
    struct peer_state *p = peer_find(g, name);
    if (p || !names_valid_node(name) || global_is_self(g, name))
        return p;
    if (g->by_name.count >= GLOBAL_PEERS_MAX) {
        limit_reached(g->service->limits, LIMIT_GLOBAL);
        return NULL;
    }
    p = must_calloc(1, sizeof *p);
    memcpy(p->name, name.data, name.len);
    items_init(&p->ops);
    items_init(&p->res);
    p->next = g->peers;
    g->peers = p;
    p->by_name.hash = global_hash_name(g, name);
    hash_table_must_add(&g->by_name, &p->by_name);
    return p;
}

static void global_peer_remove(struct global *g, struct peer_state *p)
{
    struct peer_state **at = &g->peers;
    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    hash_table_remove(&g->by_name, &p->by_name);
    session_clear(p);
    names_clear_signals(p);
    items_fini(&p->ops);
    items_fini(&p->res);
    free(p);
}

/* Sends in_sync, which confirms that this node has the peer's names. Connects first if necessary. */
static void global_sync_with(struct global *g, mesh_bytes node)
{
    struct peer_state *p = peer_get(g, node);
    if (!p)
        return;
    if (!p->up) {
        p->sync_pending = true;
        if (!g->closing)
            g->service->actions->connect(g->service->context, node);
        return;
    }
    LOCAL_BUF(message);
    global_cast(g, p, mesh_build(&message, "{:in_sync, ~a, true}", service_self(g->service)), &message);
}

/* Parses an element of a known-nodes list: Node or {Node, Version}. */
bool global_read_known(mesh_term element, mesh_bytes *node, uint32_t *version)
{
    *version = 0;
    return mesh_match(element, "{~a, ~u}", node, version) == MESH_OK || mesh_match(element, "~a", node) == MESH_OK;
}

/* Marks a list of nodes as known, and sends in_sync to the newly known nodes. */
void global_add_known(struct global *g, mesh_term nodes)
{
    mesh_term element;
    mesh_bytes node;
    uint32_t version;
    for (struct item_cursor at = items_of(nodes); items_next(&at, &element);) {
        struct peer_state *p = global_read_known(element, &node, &version) ? peer_get(g, node) : NULL;
        if (!p)
            continue;
        const bool added = !p->known;
        p->known = true;
        if (version > 0 || added)
            p->version = version;
        if (added)
            global_sync_with(g, node);
    }
}

int global_put_nodes(const struct global *g, mesh_buf *out, enum global_nodes which)
{
    LOCAL_ITEMS(list);
    for (const struct peer_state *p = g->peers; p; p = p->next) {
        if (which == NODES_KNOWN_VERSIONS && p->known)
            ITEMS_ADD(&list, "{~a, ~u}", p->name, p->version);
        else if (which == NODES_SYNCED ? p->synced : p->known)
            ITEMS_ADD(&list, "~a", p->name);
    }
    return items_finish(&list, out);
}

static void global_node_down(struct global *g, struct peer_state *p)
{
    session_end(g, p);
    p->known = p->synced = p->sync_pending = false;
}

/* ---- lost connections -------------------------------------------------------------------------------------------- */

/* To prevent overlapping partitions, a node that loses a connection notifies all known nodes. Each forwards the notice
 * once and asks the lost node to disconnect; that disconnect is not announced again.
 *
 * This applies to BEAM nodes only. C nodes may overlap, because a shard has one holder in any topology. The loss of a C
 * node is not announced, and a BEAM's notice about a C node is ignored. Nor is a failed dial announced, since it does
 * not reveal the kind of the node; a BEAM node reports its own. */

/* A received notice that node A lost its connection to node B. */
struct lost {
    struct lost *next;
    int64_t incarnation, op; /* node A's incarnation, and the sequence number that it gave the notice */
    uint64_t until_ms;
    char a[NAME_MAX_BYTES + 1], b[NAME_MAX_BYTES + 1];
};

static bool global_lost_prevents_overlap(const struct global *g)
{
    return !g->config.overlapping && !g->closing;
}

/* Sends a message to every connected peer that is known or in a session, apart from the node `except`. */
static void global_lost_multicast(struct global *g, mesh_bytes except, mesh_term message)
{
    for (struct peer_state *p = g->peers; p; p = p->next) {
        if (!p->up || !(p->known || p->pending) || bytes_equal_text(except, p->name))
            continue;
        LOCAL_BUF(copy);
        global_info(g, p, mesh_put_term(&copy, message), &copy);
    }
}

static void global_lost_announce(struct global *g, mesh_bytes node)
{
    LOCAL_BUF(message);
    if (mesh_build(&message, "{:lost_connection, ~a, ~i, ~i, ~a}", service_self(g->service), g->incarnation,
                   ++g->last_op, node) == MESH_OK)
        global_lost_multicast(g, node, mesh_buf_term(&message));
}

static void global_lost_expire(struct global *g, uint64_t now_ms)
{
    size_t count = 0;
    for (struct lost **at = &g->lost; *at;) {
        struct lost *l = *at;
        if (l->until_ms <= now_ms || ++count > GLOBAL_LOST_MAX) {
            *at = l->next;
            free(l);
        } else {
            at = &l->next;
        }
    }
}

/* Records the notice that node `a` has lost node `b`. Returns false if that notice or a later one is known. */
static bool global_lost_is_new(struct global *g, mesh_bytes a, mesh_bytes b, int64_t incarnation, int64_t op)
{
    struct lost *l = g->lost;
    while (l && !(bytes_equal_text(a, l->a) && bytes_equal_text(b, l->b)))
        l = l->next;
    if (l && l->incarnation == incarnation && op <= l->op)
        return false;
    if (!l) {
        l = must_calloc(1, sizeof *l);
        memcpy(l->a, a.data, a.len);
        memcpy(l->b, b.data, b.len);
        l->next = g->lost;
        g->lost = l;
    }
    l->incarnation = incarnation;
    l->op = op;
    l->until_ms = g->now_ms + GLOBAL_LOST_MS;
    global_lost_expire(g, g->now_ms);
    return true;
}

static void global_lost_connection(struct global *g, mesh_term message)
{
    mesh_bytes a, b;
    int64_t incarnation, op;
    if (mesh_match(message, "{:lost_connection, ~a, ~i, ~i, ~a}", &a, &incarnation, &op, &b) != MESH_OK ||
        !names_valid_node(a) || !names_valid_node(b))
        return;
    struct peer_state *p = peer_find(g, global_is_self(g, b) ? a : b);
    if ((p && p->is_mesh) || !global_lost_prevents_overlap(g) || !global_lost_is_new(g, a, b, incarnation, op))
        return;
    global_lost_multicast(g, a, message);
    if (!p || !(p->known || p->pending))
        return;
    LOCAL_BUF(request);
    global_info(g, p, mesh_build(&request, "{:remove_connection, ~a}", service_self(g->service)), &request);
    global_node_down(g, p);
    p->removing = true;
}

static void global_lost_remove(struct global *g, mesh_bytes node)
{
    struct peer_state *p = peer_find(g, node);
    if (!p || !(p->known || p->pending))
        return;
    g->service->actions->disconnect(g->service->context, node);
    global_node_down(g, p);
    p->removing = true;
}

/* ---- events ------------------------------------------------------------------------------------------------------ */

void global_peer_up(struct global *g, mesh_bytes peer, bool is_mesh, uint64_t now_ms)
{
    struct peer_state *p = peer_get(g, peer);
    global_begin(g, now_ms);
    if (!p || p->up)
        return;
    p->up = true;
    p->up_ms = now_ms;
    p->is_mesh = is_mesh;
    p->removing = false;
    name_node_up(g, p);
    if (p->sync_pending) {
        p->sync_pending = false;
        global_sync_with(g, peer);
    }
    session_start(g, p);
}

void global_peer_down(struct global *g, mesh_bytes peer, uint64_t now_ms)
{
    struct peer_state *p = peer_find(g, peer);
    global_begin(g, now_ms);
    lock_node_down(g, peer);
    name_node_down(g, peer);
    if (!p)
        return;
    const bool lost = p->up && !p->removing; /* a failed dial does not count: the peer may be a C node */
    p->up = false;
    session_node_down(g, peer);
    request_node_down(g, peer);
    if (lost && !p->is_mesh && global_lost_prevents_overlap(g))
        global_lost_announce(g, peer);
    global_node_down(g, p);
    assert(g->locking != p);
    global_peer_remove(g, p);
}

/* Handles a register or unregister request from the process that holds the lock. MESH_ENOMATCH: any other request. */
static int global_change_names(struct global *g, const struct service_call *call, mesh_buf *value)
{
    mesh_term name, pid, method;
    if (mesh_match(call->request, "{:unregister, ~t}", &name) == MESH_OK) {
        name_delete(g, name);
        return mesh_build(value, ":ok");
    }
    if (mesh_match(call->request, "{:register, ~t, ~t, ~t}", &name, &pid, &method) != MESH_OK &&
        mesh_match(call->request, "{:register_ext, ~t, ~t, ~t, _}", &name, &pid, &method) != MESH_OK)
        return MESH_ENOMATCH;
    if (lock_is_still_set(g, call->from, (mesh_term){NULL, 0, NULL}))
        name_insert(g, name, pid, method);
    else
        name_delete(g, name);
    return mesh_build(value, ":yes");
}

/* Handles a gen_call to the server, and encodes the reply into value. Returns MESH_ENOMATCH for an unknown request. */
static int global_on_request(struct global *g, const struct service_call *call, mesh_buf *value)
{
    mesh_term id;
    if (mesh_match(call->request, "{:set_lock, ~t}", &id) == MESH_OK)
        return mesh_put_bool(value, lock_set(g, id, call->from));
    if (mesh_match(call->request, "{:del_lock, ~t}", &id) == MESH_OK) {
        lock_del(g, id, call->from);
        return mesh_put_bool(value, true);
    }
    if (mesh_match(call->request, ":get_known") == MESH_OK)
        return global_put_nodes(g, value, NODES_KNOWN);
    if (mesh_match(call->request, ":get_synced") == MESH_OK)
        return global_put_nodes(g, value, NODES_SYNCED);
    if (mesh_match(call->request, ":get_protocol_version") == MESH_OK)
        return mesh_put_int(value, GLOBAL_VERSION);
    if (mesh_match(call->request, ":get_names_ext") == MESH_OK)
        return mesh_put_empty(value);
    return global_is_member(g, service_node(call->from)) ? global_change_names(g, call, value) : MESH_ENOMATCH;
}

static void global_on_call(struct global *g, mesh_bytes peer, const struct service_call *call)
{
    LOCAL_BUF(value);
    /* Accept calls only from the peer's own processes. This connection's end would not release a third node's lock. */
    const int built = bytes_equal(peer, service_node(call->from)) ? global_on_request(g, call, &value) : MESH_ENOMATCH;
    if (built != MESH_ENOMATCH)
        service_reply(g->service, peer, g->config.server, call, built, &value);
}

/* Returns the number of a reference from global_put_ref, or 0 for any other term. */
static uint64_t global_read_ref(const struct global *g, mesh_term term)
{
    mesh_ref ref;
    if (mesh_match(term, "~r", &ref) != MESH_OK || ref.count != 3 || ref.words[2] != g->config.ref_word ||
        strcmp(ref.node, g->service->self) != 0)
        return 0;
    return (uint64_t)ref.words[1] << 32 | ref.words[0];
}

/* Handles {Ref, Value}, the reply to a global_send_call. */
static void global_on_reply(struct global *g, struct peer_state *p, mesh_term message)
{
    mesh_term ref, value;
    const uint64_t number = mesh_match(message, "{~t, ~t}", &ref, &value) == MESH_OK ? global_read_ref(g, ref) : 0;
    if (number != 0 && !session_on_reply(g, p, number, value))
        request_on_reply(g, mesh_str(p->name), number, value); /* ignores del_lock replies and late replies */
}

void global_message(struct global *g, mesh_bytes peer, mesh_term message, uint64_t now_ms)
{
    struct peer_state *p = peer_find(g, peer);
    struct service_call call;
    mesh_term request, from;
    mesh_bytes node;
    global_begin(g, now_ms);
    if (g->closing)
        return;
    if (service_is_call(message, &call))
        global_on_call(g, peer, &call);
    else if (!p || !p->up)
        return;
    else if (mesh_match(message, "{:\"$gen_cast\", ~t}", &request) == MESH_OK)
        session_cast(g, p, request);
    else if (mesh_match(message, "{:whereis, _, {~t, _}}", &from) == MESH_OK && service_type(from) == MESH_TYPE_PID)
        lock_whereis(g, peer, message);
    else if (mesh_match(message, "{:remove_connection, ~a}", &node) == MESH_OK)
        global_lost_remove(g, node);
    else if (mesh_match(message, "{:lost_connection, _, _, _, _}") == MESH_OK)
        global_lost_connection(g, message);
    else if (!session_info(g, p, message))
        global_on_reply(g, p, message);
}

void global_monitor_down(struct global *g, const struct control *down, uint64_t now_ms)
{
    const uint64_t number = global_read_ref(g, down->ref);
    global_begin(g, now_ms);
    if (number != 0 && !lock_monitor_down(g, number))
        name_monitor_down(g, number);
}

static bool global_is_idle(const struct global *g)
{
    if (g->locking || g->requests || g->lost)
        return false;
    for (const struct peer_state *p = g->peers; p; p = p->next)
        if (p->my_tag != 0 || p->pending || p->lock_set != PEER_LOCK_NONE)
            return false;
    return true;
}

void global_tick(struct global *g, uint64_t now_ms)
{
    g->now_ms = now_ms;
    if (g->idle)
        return;
    global_lost_expire(g, g->now_ms);
    if (g->closing)
        return;
    session_tick(g);
    request_tick(g);
    g->idle = global_is_idle(g);
}

void global_shutdown(struct global *g)
{
    g->closing = true;
}

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

struct global *global_create(const struct global_config *config)
{
    struct global *g = must_calloc(1, sizeof *g);
    g->config = *config;
    g->service = config->service;
    g->random = config->seed;
    /* Each run of the node gets another incarnation: random high bits, and the node's Erlang creation as low bits. */
    g->incarnation = (int64_t)(global_random(g, UINT64_C(1) << 28) << 32 | config->service->creation);
    return g;
}

void global_destroy(struct global *g)
{
    requests_fini(g);
    multilock_fini(&g->locker_lock);
    locks_fini(g);
    names_fini(g);
    while (g->peers)
        global_peer_remove(g, g->peers);
    hash_table_fini(&g->by_name, NULL);
    global_lost_expire(g, UINT64_MAX);
    free(g);
}

bool global_is_fully_connected(const struct global *g)
{
    for (const struct peer_state *p = g->peers; p != NULL; p = p->next)
        if (!p->up || !p->known)
            return false;
    return g->peers != NULL;
}
