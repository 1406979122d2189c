/* Access rules for capabilities (may_call, may_serve), and for each restricted peer the rules that it matches. */
#include "node/core/rights.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/log/log.h"
#include "base/util/reason.h"
#include "cluster/shards/message.h"

enum right { RIGHT_CALL, RIGHT_SERVE };

enum { RIGHTS_LOG_MS = 60000 }; /* long, because rules withhold publications in normal operation */

struct rights_rule {
    enum right right;
    mesh_bytes capability, name; /* point into text */
    char *text;
};

/* The rules that a certificate matches. Peers with the same matches share a set, which lasts as long as the rules. So
 * there are at most as many sets as the authority has issued combinations of the rules' names. */
struct rights_set {
    struct access access; /* must be the first field */
    struct rights_set *next;
    const struct rights *rights;
    bool calls_all;
    struct {
        _Atomic uint64_t count, next_log_ns; /* relaxed, since they order nothing */
    } withheld[ACCESS_ITEMS];
    bool named[]; /* for each rule, whether the certificate has the rule's name */
};

struct rights_peer {
    struct rights_peer *next;
    char *name;
    struct rights_set *set;
};

struct rights {
    size_t count;
    struct rights_rule *rules; /* immutable */
    bool *self;                /* for each rule, whether this node's certificate has its name; or NULL */
    struct logger *log;
    pthread_rwlock_t lock; /* leaf lock; guards `sets` and `peers` */
    struct rights_set *sets;
    struct rights_peer *peers;
    _Atomic size_t peer_count; /* length of `peers`; lookups skip the lock if it is 0 */
};

/* ---- rules ---- */

/* Parses "CAPABILITY=NAME". The capability may contain '=', the name may not. */
static bool rights_read_rule(struct rights_rule *rule, enum right right, const char *text, mesh_reason *reason)
{
    const char *at = text != NULL ? strrchr(text, '=') : NULL;
    if (at == NULL || at == text || at[1] == '\0')
        return reason_fail(reason, "%s: expected CAPABILITY=NAME, got \"%.200s\"",
                           right == RIGHT_CALL ? "may_call" : "may_serve", text != NULL ? text : "");
    rule->right = right;
    rule->text = must_strdup(text);
    rule->capability = (mesh_bytes){rule->text, (size_t)(at - text)};
    rule->name = mesh_str(rule->text + (at - text) + 1);
    return true;
}

bool rights_create(const mesh_cluster_options *o, struct logger *log, struct rights **rights, mesh_reason *reason)
{
    const size_t count = o->may_call_count + o->may_serve_count;
    *rights = NULL;
    if (count == 0)
        return true;
    if (o->tls_cert == NULL)
        return reason_fail(
            reason, "may_call, may_serve: expected tls_cert as well, because the rules match names in certificates");
    struct rights *r = must_calloc(1, sizeof *r);
    r->rules = must_calloc(count, sizeof *r->rules);
    r->log = log;
    pthread_rwlock_init(&r->lock, NULL);
    for (; r->count < count; r->count++) {
        const bool calls = r->count < o->may_call_count;
        const char *text = calls ? o->may_call[r->count] : o->may_serve[r->count - o->may_call_count];
        if (!rights_read_rule(&r->rules[r->count], calls ? RIGHT_CALL : RIGHT_SERVE, text, reason)) {
            rights_destroy(r);
            return false;
        }
    }
    *rights = r;
    return true;
}

void rights_destroy(struct rights *r)
{
    if (r == NULL)
        return;
    for (struct rights_peer *p = r->peers, *next; p != NULL; p = next) {
        next = p->next;
        free(p->name);
        free(p);
    }
    for (struct rights_set *s = r->sets, *next; s != NULL; s = next) {
        next = s->next;
        free(s);
    }
    for (size_t i = 0; i < r->count; i++)
        free(r->rules[i].text);
    pthread_rwlock_destroy(&r->lock);
    free(r->self);
    free(r->rules);
    free(r);
}

/* ---- decisions; `named` is NULL for a node that matches no rule ---- */

enum rights_result { RIGHTS_UNRULED, RIGHTS_MATCHED, RIGHTS_UNMATCHED };

static enum rights_result rights_match(const struct rights *r, const bool *named, enum right right,
                                       mesh_bytes capability)
{
    enum rights_result match = RIGHTS_UNRULED;
    for (size_t i = 0; i < r->count; i++) {
        if (r->rules[i].right != right || !bytes_equal(r->rules[i].capability, capability))
            continue;
        if (named != NULL && named[i])
            return RIGHTS_MATCHED;
        match = RIGHTS_UNMATCHED;
    }
    return match;
}

/* Whether no may_serve rule names this node, or the other node may call a capability for which one does. It ignores
 * which capabilities are registered, so that the answer also holds during a start and a drain. */
static bool rights_allow_supervised(const struct rights *r, const bool *named)
{
    bool is_named = false;
    for (size_t i = 0; r->self != NULL && i < r->count; i++) {
        if (r->rules[i].right != RIGHT_SERVE || !r->self[i])
            continue;
        if (rights_match(r, named, RIGHT_CALL, r->rules[i].capability) != RIGHTS_UNMATCHED)
            return true;
        is_named = true;
    }
    return !is_named;
}

/* Whether a node has a right to a capability, which it does if it matches one of the capability's rules. A capability
 * without rules allows every node, except for calls to SUPERVISED_CAPABILITY. */
static bool rights_allow_one(const struct rights *r, const bool *named, enum right right, mesh_bytes capability)
{
    const enum rights_result match = rights_match(r, named, right, capability);
    if (match == RIGHTS_UNRULED && right == RIGHT_CALL && bytes_equal_text(capability, SUPERVISED_CAPABILITY))
        return rights_allow_supervised(r, named);
    return match != RIGHTS_UNMATCHED;
}

static bool rights_allow_all(const struct rights *r, const bool *named, enum right right)
{
    bool all = true;
    for (size_t i = 0; i < r->count && all; i++)
        all = r->rules[i].right != right || rights_allow_one(r, named, right, r->rules[i].capability);
    return all;
}

bool rights_is_open(const struct rights *r, mesh_bytes capability)
{
    return r == NULL || rights_allow_one(r, NULL, RIGHT_CALL, capability);
}

/* ---- sets ---- */

static bool rights_set_may_call(const struct access *a, const char *capability)
{
    const struct rights_set *s = (const struct rights_set *)a;
    return rights_allow_one(s->rights, s->named, RIGHT_CALL, mesh_str(capability));
}

static void rights_set_report(struct access *a, mesh_bytes peer, const char *capability, enum access_item item)
{
    static const char *const names[ACCESS_ITEMS] = {[ACCESS_PUBLICATION_TO] = "publication_to_peer",
                                                    [ACCESS_PUBLICATION_FROM] = "publication_from_peer",
                                                    [ACCESS_MEMBERS_TO] = "group_members_to_peer",
                                                    [ACCESS_MEMBERS_FROM] = "group_members_of_peer",
                                                    [ACCESS_MESSAGE] = "message",
                                                    [ACCESS_FOREIGN_CALL] = "call_for_another_node",
                                                    [ACCESS_EXPORT] = "exported_function"};
    struct rights_set *s = (struct rights_set *)a;
    const uint64_t count = atomic_fetch_add_explicit(&s->withheld[item].count, 1, memory_order_relaxed) + 1;
    const uint64_t now_ns = clock_now_ns();
    uint64_t due_ns = atomic_load_explicit(&s->withheld[item].next_log_ns, memory_order_relaxed);
    if (now_ns < due_ns || !atomic_compare_exchange_strong_explicit(&s->withheld[item].next_log_ns, &due_ns,
                                                                    now_ns + RIGHTS_LOG_MS * NS_PER_MS,
                                                                    memory_order_relaxed, memory_order_relaxed))
        return;
    log_write(s->rights->log, MESH_LOG_WARN, "peer is not in may-call; delivery withheld", log_name("peer", peer),
              log_name("capability", mesh_str(capability != NULL ? capability : "")),
              log_name("item", mesh_str(names[item])), log_number("total", (int64_t)count));
}

/* Takes ownership of a new set. Returns an equal set if one exists, and otherwise the new one. Requires the write
 * lock. */
static struct rights_set *rights_share_set(struct rights *r, struct rights_set *made)
{
    for (struct rights_set *s = r->sets; s != NULL; s = s->next)
        if (memcmp(s->named, made->named, r->count * sizeof *s->named) == 0) {
            free(made);
            return s;
        }
    made->next = r->sets;
    return r->sets = made;
}

/* ---- peers ---- */

void rights_peer_up(struct rights *r, mesh_bytes peer, bool (*is_named)(const void *of, mesh_bytes name),
                    const void *of)
{
    if (r == NULL)
        return;
    struct rights_set *s = must_calloc(1, sizeof *s + r->count * sizeof *s->named);
    s->access = (struct access){rights_set_may_call, rights_set_report};
    s->rights = r;
    for (size_t i = 0; i < r->count; i++)
        s->named[i] = is_named(of, r->rules[i].name);
    s->calls_all = rights_allow_all(r, s->named, RIGHT_CALL);
    if (s->calls_all && rights_allow_all(r, s->named, RIGHT_SERVE)) {
        free(s);
        return;
    }
    struct rights_peer *p = must_calloc(1, sizeof *p);
    p->name = must_copy(peer.data, peer.len);
    pthread_rwlock_wrlock(&r->lock);
    p->set = rights_share_set(r, s);
    p->next = r->peers;
    r->peers = p;
    r->peer_count++;
    pthread_rwlock_unlock(&r->lock);
}

void rights_peer_down(struct rights *r, mesh_bytes peer)
{
    if (r == NULL)
        return;
    pthread_rwlock_wrlock(&r->lock);
    struct rights_peer **at = &r->peers;
    while (*at != NULL && !bytes_equal(mesh_str((*at)->name), peer))
        at = &(*at)->next;
    struct rights_peer *removed = *at;
    if (removed != NULL) {
        *at = removed->next;
        r->peer_count--;
    }
    pthread_rwlock_unlock(&r->lock);
    if (removed != NULL)
        free(removed->name);
    free(removed);
}

void rights_set_self(struct rights *r, bool (*is_named)(const void *of, mesh_bytes name), const void *of)
{
    if (r == NULL)
        return;
    r->self = must_calloc(r->count, sizeof *r->self);
    for (size_t i = 0; i < r->count; i++)
        r->self[i] = is_named(of, r->rules[i].name);
}

bool rights_may_serve_here(const struct rights *r, mesh_bytes capability)
{
    return r == NULL || r->self == NULL || rights_allow_one(r, r->self, RIGHT_SERVE, capability);
}

/* Returns the set of a restricted peer, or NULL. */
static struct rights_set *rights_find_set(struct rights *r, mesh_bytes peer)
{
    /* Relaxed: a peer's messages are handled on the same thread that added the peer to peer_count. */
    if (r == NULL || atomic_load_explicit(&r->peer_count, memory_order_relaxed) == 0)
        return NULL;
    pthread_rwlock_rdlock(&r->lock);
    const struct rights_peer *p = r->peers;
    while (p != NULL && !bytes_equal(mesh_str(p->name), peer))
        p = p->next;
    struct rights_set *s = p != NULL ? p->set : NULL;
    pthread_rwlock_unlock(&r->lock);
    return s;
}

static bool rights_allow(struct rights *r, mesh_bytes peer, enum right right, mesh_bytes capability)
{
    const struct rights_set *s = rights_find_set(r, peer);
    return s == NULL || (capability.data == NULL ? rights_allow_all(r, s->named, right)
                                                 : rights_allow_one(r, s->named, right, capability));
}

struct access *rights_access_of(struct rights *r, mesh_bytes peer)
{
    struct rights_set *s = rights_find_set(r, peer);
    return s != NULL && !s->calls_all ? &s->access : NULL;
}

bool rights_may_call(struct rights *r, mesh_bytes peer, mesh_bytes capability)
{
    return rights_allow(r, peer, RIGHT_CALL, capability);
}

bool rights_may_serve(struct rights *r, mesh_bytes peer, mesh_bytes capability)
{
    return rights_allow(r, peer, RIGHT_SERVE, capability);
}

/* ---- cluster messages ---- */

/* Whether the peer may serve every capability in a list of tuples, each of which begins with a capability. */
static bool rights_allow_list(struct rights *r, mesh_bytes peer, const struct cluster_message *m, enum cluster_field f)
{
    struct items it = message_items(m, f);
    uint32_t arity;
    int error = MESH_OK;
    bool allowed = true;
    while (allowed && message_has(m, f) && message_items_next(&it, 1, &arity, &error)) {
        allowed = rights_may_serve(r, peer, items_bytes(&it, &error));
        items_close(&it, arity, 1, &error);
    }
    return allowed;
}

bool rights_may_send(struct rights *r, mesh_bytes peer, mesh_bytes message)
{
    struct cluster_message m;
    if (rights_may_serve(r, peer, (mesh_bytes){NULL, 0}) || message_read(message, &m) != MESH_OK)
        return true; /* the cluster rejects malformed messages */
    /* Every node answers requests to take a shard, so an answer may name a capability that the peer may not serve. */
    const bool answers = m.op == OP_GRANT || m.op == OP_BACKS || m.op == OP_AGAIN || m.op == OP_ACK;
    return (answers || !message_has(&m, F_CAP) || rights_may_serve(r, peer, message_bytes(&m, F_CAP))) &&
           rights_allow_list(r, peer, &m, F_ENTRIES) && rights_allow_list(r, peer, &m, F_HOLDS) &&
           rights_allow_list(r, peer, &m, F_LEFT);
}
