/* Tables of remote monitors and links (relations), of proxies for remote pids, and of their peer nodes.
 *
 * A relation references its proxy, and a proxy its peer; unreferenced entries are freed at once. Hashes are keyed
 * because peers choose the pids and references. The striped table is used for its incremental growth. Its locks are
 * never contended, since all access is under remote->lock. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/scheduler/trim.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/log/limits.h"
#include "net/remote/remote_state.h"

static int remote_table_insert(struct id_table *table, uint64_t hash, struct id_table_entry *entry)
{
    struct id_table_stripe *stripe = id_table_stripe_of(table, hash);
    id_table_lock(stripe);
    int rc = id_table_insert(table, stripe, hash, entry);
    id_table_unlock(stripe);
    return rc;
}

static void remote_table_remove(struct id_table *table, uint64_t hash, struct id_table_entry *entry)
{
    struct id_table_stripe *stripe = id_table_stripe_of(table, hash);
    id_table_lock(stripe);
    id_table_remove(table, stripe, entry);
    id_table_unlock(stripe);
}

static struct id_table_entry *remote_table_find(struct id_table *table, uint64_t hash,
                                                bool (*same)(const struct id_table_entry *, const void *),
                                                const void *key)
{
    struct id_table_stripe *stripe = id_table_stripe_of(table, hash);
    id_table_lock(stripe);
    struct id_table_entry *entry = id_table_find(stripe, hash, same, key);
    id_table_unlock(stripe);
    return entry;
}

static bool remote_same_term(mesh_term a, mesh_term b)
{
    return a.len == b.len && memcmp(a.data, b.data, a.len) == 0;
}

/* ---- peers ---- */

struct remote_peer *remote_peer_find(struct remote *f, mesh_bytes name)
{
    struct hash_node *n = hash_table_find(&f->peers, siphash13(f->runtime->key, name.data, name.len));
    while (n != NULL && !bytes_equal(remote_peer_name((struct remote_peer *)n), name))
        n = hash_table_find_next(n);
    return (struct remote_peer *)n;
}

struct remote_peer *remote_peer_get(struct remote *f, mesh_bytes name)
{
    struct remote_peer *peer = remote_peer_find(f, name);
    if (peer != NULL)
        return peer;
    peer = calloc(1, sizeof *peer + name.len);
    if (peer == NULL)
        return NULL;
    list_init(&peer->proxies);
    peer->tail = &peer->waiting;
    peer->name_len = name.len;
    memcpy(peer->name, name.data, name.len);
    peer->hashed.hash = siphash13(f->runtime->key, name.data, name.len);
    if (hash_table_add(&f->peers, &peer->hashed))
        return peer;
    free(peer);
    return NULL;
}

void remote_peer_free_if_unused(struct remote *f, struct remote_peer *peer)
{
    if (peer->connecting || !list_is_empty(&peer->proxies))
        return;
    hash_table_remove(&f->peers, &peer->hashed);
    free(peer);
}

/* ---- proxies ---- */

static bool remote_proxy_matches(const struct id_table_entry *entry, const void *pid)
{
    return remote_same_term(block_term(((const struct proxy *)entry)->pid), *(const mesh_term *)pid);
}

static struct proxy *remote_proxy_lookup(struct remote *f, mesh_term pid, uint64_t *hash)
{
    *hash = siphash13(f->runtime->key, pid.data, pid.len);
    return (struct proxy *)remote_table_find(&f->proxies, *hash, remote_proxy_matches, &pid);
}

struct proxy *remote_proxy_find(struct remote *f, const mesh_pid *pid)
{
    uint64_t hash;
    LOCAL_BUF(term);
    return mesh_put_pid(&term, pid) == MESH_OK ? remote_proxy_lookup(f, mesh_buf_term(&term), &hash) : NULL;
}

static void remote_proxy_free(struct remote *f, struct proxy *s)
{
    if (s->number != 0)
        handle_table_remove(&f->proxy_handles, s->number);
    block_release(s->pid);
    list_remove(&s->in);
    if (s->peer != NULL)
        remote_peer_free_if_unused(f, s->peer);
    free(s);
}

static int remote_proxy_create(struct remote *f, mesh_term pid, const char *node, uint64_t hash, struct proxy **proxy)
{
    /* Twice as many proxies as monitors and links are allowed, since a proxy stays until its last signal is handled. */
    if (f->proxy_handles.used / 2 >= f->limits.relations)
        return limit_refuse(f->runtime->limits, LIMIT_REMOTE_RELATIONS, MESH_ELIMIT);
    struct proxy *s = calloc(1, sizeof *s);
    if (s == NULL)
        return MESH_ENOMEM;
    s->hash = hash;
    s->refs = 1;
    list_init(&s->relations);
    s->pid = block_copy(pid.data, pid.len);
    s->peer = s->pid != NULL ? remote_peer_get(f, mesh_str(node)) : NULL;
    s->number = s->peer != NULL ? handle_table_add(&f->proxy_handles, s) : 0;
    const int rc = s->number != 0 ? remote_table_insert(&f->proxies, s->hash, &s->entry) : MESH_ENOMEM;
    if (rc != MESH_OK) {
        remote_proxy_free(f, s);
        return rc;
    }
    s->number |= PIDS_REMOTE;
    list_append(&s->peer->proxies, &s->in);
    *proxy = s;
    return MESH_OK;
}

int remote_proxy_get(struct remote *f, const mesh_pid *pid, struct proxy **proxy)
{
    uint64_t hash = 0;
    LOCAL_BUF(term);
    int rc = mesh_put_pid(&term, pid);
    struct proxy *s = rc == MESH_OK ? remote_proxy_lookup(f, mesh_buf_term(&term), &hash) : NULL;
    if (s != NULL) {
        s->refs++;
        *proxy = s;
    } else if (rc == MESH_OK) {
        rc = remote_proxy_create(f, mesh_buf_term(&term), pid->node, hash, proxy);
    }
    return rc;
}

struct proxy *remote_proxy_at(struct remote *f, uint64_t number)
{
    return handle_table_at(&f->proxy_handles, number);
}

void remote_proxy_release(struct remote *f, struct proxy *s)
{
    assert(s->refs > 0);
    if (--s->refs > 0)
        return;
    assert(list_is_empty(&s->relations));
    remote_table_remove(&f->proxies, s->hash, &s->entry);
    remote_proxy_free(f, s);
}

/* ---- relations ---- */

static uint64_t remote_relation_hash(const struct remote *f, const struct remote_relation *key)
{
    uint64_t words[3] = {key->kind, 0, 0};
    switch (key->kind) {
    case RELATION_MONITOR_OUT:
        words[1] = key->ref;
        break;
    case RELATION_MONITOR_IN:
        words[1] = key->proxy->number;
        words[2] = siphash13(f->runtime->key, key->remote_ref.data, key->remote_ref.len);
        break;
    case RELATION_LINK:
        words[1] = key->proxy->number;
        words[2] = key->local;
        break;
    case RELATION_WATCH:
        words[2] = key->local;
        break;
    }
    return siphash13(f->runtime->key, words, sizeof words);
}

static bool remote_relation_matches(const struct id_table_entry *entry, const void *arg)
{
    const struct remote_relation *rel = (const struct remote_relation *)entry, *key = arg;
    if (rel->kind != key->kind)
        return false;
    switch (rel->kind) {
    case RELATION_MONITOR_OUT:
        return rel->ref == key->ref;
    case RELATION_MONITOR_IN:
        return rel->proxy == key->proxy && remote_same_term(rel->remote_ref, key->remote_ref);
    default:
        return rel->proxy == key->proxy && rel->local == key->local;
    }
}

struct remote_relation *remote_relation_find(struct remote *f, const struct remote_relation *key)
{
    return (struct remote_relation *)remote_table_find(&f->relations, remote_relation_hash(f, key),
                                                       remote_relation_matches, key);
}

struct remote_relation *remote_relation_by_ref(struct remote *f, uint64_t ref)
{
    return handle_table_at(&f->relation_handles, ref);
}

static bool remote_has_handle(const struct remote_relation *rel)
{
    return rel->kind == RELATION_MONITOR_IN || rel->kind == RELATION_WATCH;
}

int remote_relation_add(struct remote *f, const struct remote_relation *key, struct remote_relation **rel)
{
    if (f->relation_count >= f->limits.relations)
        return limit_refuse(f->runtime->limits, LIMIT_REMOTE_RELATIONS, MESH_ELIMIT);
    struct remote_relation *t = malloc(sizeof *t + key->remote_ref.len + key->name.len);
    if (t == NULL)
        return MESH_ENOMEM;
    *t = *key;
    uint8_t *at = t->bytes;
    t->remote_ref.data = bytes_pack(&at, (mesh_bytes){key->remote_ref.data, key->remote_ref.len}).data;
    t->name.data = bytes_pack(&at, (mesh_bytes){key->name.data, key->name.len}).data;
    t->hash = remote_relation_hash(f, t);
    if (remote_has_handle(t))
        t->ref = handle_table_add(&f->relation_handles, t);
    int rc = remote_has_handle(t) && t->ref == 0 ? MESH_ENOMEM : remote_table_insert(&f->relations, t->hash, &t->entry);
    if (rc != MESH_OK) {
        if (remote_has_handle(t) && t->ref != 0)
            handle_table_remove(&f->relation_handles, t->ref);
        free(t);
        return rc;
    }
    if (t->proxy != NULL) {
        t->proxy->refs++;
        list_append(&t->proxy->relations, &t->in);
    }
    f->relation_count++;
    f->relation_peak = f->relation_count > f->relation_peak ? f->relation_count : f->relation_peak;
    *rel = t;
    return MESH_OK;
}

void remote_relation_remove(struct remote *f, struct remote_relation *rel)
{
    remote_table_remove(&f->relations, rel->hash, &rel->entry);
    if (remote_has_handle(rel))
        handle_table_remove(&f->relation_handles, rel->ref);
    if (rel->proxy != NULL) {
        list_remove(&rel->in);
        remote_proxy_release(f, rel->proxy);
    }
    if (--f->relation_count <= f->relation_peak / 2) {
        trim_note_freed(f->runtime, f->relation_peak - f->relation_count);
        f->relation_peak = f->relation_count;
    }
    free(rel);
}

void remote_relations_init(struct remote *f)
{
    if (id_table_init(&f->proxies, RELATION_STRIPES, &f->runtime->arrays) != MESH_OK ||
        id_table_init(&f->relations, RELATION_STRIPES, &f->runtime->arrays) != MESH_OK)
        abort();
}

void remote_relations_fini(struct remote *f)
{
    for (size_t i = 0; i < f->relations.stripe_count; i++) {
        struct id_table_stripe *stripe = &f->relations.stripes[i];
        uint32_t cursor = 0;
        for (struct remote_relation *t; (t = (struct remote_relation *)id_table_next(stripe, &cursor)) != NULL;
             cursor = 0)
            remote_relation_remove(f, t);
    }
    for (size_t i = 0; i < f->proxies.stripe_count; i++) { /* only unhandled signals still reference these proxies */
        struct id_table_stripe *stripe = &f->proxies.stripes[i];
        uint32_t cursor = 0;
        for (struct proxy *s; (s = (struct proxy *)id_table_next(stripe, &cursor)) != NULL; cursor = 0) {
            s->refs = 1;
            remote_proxy_release(f, s);
        }
    }
    for (struct hash_node *n; (n = hash_table_iterate(&f->peers, NULL)) != NULL;) {
        remote_empty_queue(f, (struct remote_peer *)n, false);
        remote_peer_free_if_unused(f, (struct remote_peer *)n);
    }
    hash_table_fini(&f->peers, NULL);
    assert(f->relation_count == 0 && f->proxy_handles.used == 0 && f->waiting_bytes == 0);
    id_table_fini(&f->relations);
    id_table_fini(&f->proxies);
    handle_table_fini(&f->proxy_handles);
    handle_table_fini(&f->relation_handles);
}

bool remote_pid_of(struct remote *f, uint64_t number, mesh_pid *pid)
{
    pthread_mutex_lock(&f->lock);
    const struct proxy *s = remote_proxy_at(f, number);
    const bool known = s != NULL && mesh_match(block_term(s->pid), "~p", pid) == MESH_OK;
    pthread_mutex_unlock(&f->lock);
    return known;
}
