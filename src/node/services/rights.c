/* Access rules for capabilities (may_call, may_serve), and for each restricted peer the rules that it matches. */
#include "node/services/rights.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/reason.h"
#include "cluster/shards/message.h"

enum right { RIGHT_CALL, RIGHT_SERVE };

struct rights_rule {
    enum right right;
    mesh_bytes capability, name; /* point into text */
    char *text;
};

struct rights_peer {
    struct rights_peer *next;
    char *name;
    bool named[]; /* for each rule, whether the peer's certificate has the rule's name */
};

struct rights {
    size_t count;
    struct rights_rule *rules; /* immutable */
    bool *self;                /* for each rule, whether this node's certificate has its name; or NULL */
    pthread_rwlock_t lock;     /* leaf lock; guards `peers` */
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

bool rights_create(const mesh_cluster_options *o, struct rights **rights, mesh_reason *reason)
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
    for (size_t i = 0; i < r->count; i++)
        free(r->rules[i].text);
    pthread_rwlock_destroy(&r->lock);
    free(r->self);
    free(r->rules);
    free(r);
}

/* ---- peers ---- */

/* Whether the capability has no rules, or the node matches one of them. */
static bool rights_allow_one(const struct rights *r, const bool *named, enum right right, mesh_bytes capability)
{
    bool ruled = false;
    for (size_t i = 0; i < r->count; i++) {
        if (r->rules[i].right != right || !bytes_equal(r->rules[i].capability, capability))
            continue;
        if (named[i])
            return true;
        ruled = true;
    }
    return !ruled;
}

static bool rights_allow_all(const struct rights *r, const bool *named, enum right right)
{
    bool all = true;
    for (size_t i = 0; i < r->count && all; i++)
        all = r->rules[i].right != right || rights_allow_one(r, named, right, r->rules[i].capability);
    return all;
}

void rights_peer_up(struct rights *r, mesh_bytes peer, bool (*is_named)(const void *of, mesh_bytes name),
                    const void *of)
{
    if (r == NULL)
        return;
    struct rights_peer *p = must_calloc(1, sizeof *p + r->count * sizeof *p->named);
    for (size_t i = 0; i < r->count; i++)
        p->named[i] = is_named(of, r->rules[i].name);
    if (rights_allow_all(r, p->named, RIGHT_CALL) && rights_allow_all(r, p->named, RIGHT_SERVE)) {
        free(p);
        return;
    }
    p->name = must_copy(peer.data, peer.len);
    pthread_rwlock_wrlock(&r->lock);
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

static bool rights_allow(struct rights *r, mesh_bytes peer, enum right right, mesh_bytes capability)
{
    /* Relaxed: a peer's messages are handled on the same thread that added the peer to peer_count. */
    if (r == NULL || atomic_load_explicit(&r->peer_count, memory_order_relaxed) == 0)
        return true;
    pthread_rwlock_rdlock(&r->lock);
    const struct rights_peer *p = r->peers;
    while (p != NULL && !bytes_equal(mesh_str(p->name), peer))
        p = p->next;
    const bool allowed = p == NULL || (capability.data == NULL ? rights_allow_all(r, p->named, right)
                                                               : rights_allow_one(r, p->named, right, capability));
    pthread_rwlock_unlock(&r->lock);
    return allowed;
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
