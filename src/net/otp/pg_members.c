/* Membership tables of a pg scope. Each group has a list of per-node member sets. A lookup moves its set to the front
 * of the list, because joins from one node tend to arrive together. */
#include "net/otp/pg_state.h"

#include <assert.h>
#include <stdlib.h>

#include "base/term/hash.h"
#include "base/util/log/limits.h"

struct pg_group *pg_group_find(const struct pg *pg, mesh_term name)
{
    struct hash_node *b = hash_table_find(&pg->groups, term_hash(pg->config.key, name));
    while (b != NULL && !mesh_term_equal(pg_group_term((struct pg_group *)b), name))
        b = hash_table_find_next(b);
    return (struct pg_group *)b;
}

static struct pg_group *pg_group_make(struct pg *pg, mesh_term name)
{
    struct pg_group *g = malloc(sizeof *g + name.len);
    if (g == NULL)
        return NULL;
    *g = (struct pg_group){.hashed = {.hash = term_hash(pg->config.key, name)}, .len = name.len};
    memcpy(g->bytes, name.data, name.len);
    if (!hash_table_add(&pg->groups, &g->hashed)) {
        free(g);
        return NULL;
    }
    pg->config.shared->name_bytes += name.len;
    return g;
}

static void pg_group_free(struct pg *pg, struct pg_group *g)
{
    assert(g->sets == NULL && pg->config.shared->name_bytes >= g->len);
    pg->config.shared->name_bytes -= g->len;
    hash_table_remove(&pg->groups, &g->hashed);
    hash_table_shrink(&pg->groups);
    free(g);
}

static struct pg_member_set *pg_member_set_find(struct pg_group *g, const struct pg_peer *peer)
{
    struct pg_member_set **at = &g->sets, *s;
    while (*at != NULL && (*at)->peer != peer)
        at = &(*at)->next;
    s = *at;
    if (s != NULL) {
        *at = s->next;
        s->next = g->sets;
        g->sets = s;
    }
    return s;
}

static struct pg_member_set *pg_member_set_make(struct pg_group *g, struct pg_peer *peer)
{
    struct pg_member_set *s = calloc(1, sizeof *s);
    if (s == NULL)
        return NULL;
    s->group = g;
    s->peer = peer;
    s->next = g->sets;
    g->sets = s;
    list_append(&peer->sets, &s->in);
    return s;
}

/* Frees an empty member set, and its group if no set remains. */
static void pg_member_set_trim(struct pg *pg, struct pg_member_set *s)
{
    struct pg_group *g = s->group;
    if (s->numbers.count > 0)
        return;
    (void)pg_member_set_find(g, s->peer); /* moves the set to the front of its group's list */
    assert(g->sets == s);
    g->sets = s->next;
    list_remove(&s->in);
    free(s);
    if (g->sets == NULL)
        pg_group_free(pg, g);
}

static void pg_count_members(struct pg *pg, const struct pg_peer *peer, int64_t more)
{
    if (peer != &pg->self)
        pg->remote_members += (uint64_t)more;
}

int pg_add(struct pg *pg, struct pg_peer *peer, mesh_term group, uint64_t number)
{
    struct pg_group *g = pg_group_find(pg, group);
    if (g == NULL && pg->config.shared->name_bytes + group.len > PG_NAME_BYTES_MAX)
        return limit_refuse(pg->config.service->limits, LIMIT_GROUP_BYTES, MESH_ELIMIT);
    if (g == NULL)
        g = pg_group_make(pg, group);
    if (g == NULL)
        return MESH_ENOMEM;
    struct pg_member_set *s = pg_member_set_find(g, peer);
    if (s == NULL)
        s = pg_member_set_make(g, peer);
    if (s != NULL && index_set_add(&s->numbers, number)) {
        pg_count_members(pg, peer, 1);
        return MESH_OK;
    }
    if (s != NULL)
        pg_member_set_trim(pg, s);
    else if (g->sets == NULL)
        pg_group_free(pg, g);
    return MESH_ENOMEM;
}

void pg_remove(struct pg *pg, struct pg_peer *peer, mesh_term group, uint64_t number)
{
    struct pg_group *g = pg_group_find(pg, group);
    struct pg_member_set *s = g != NULL ? pg_member_set_find(g, peer) : NULL;
    if (s == NULL || !index_set_remove(&s->numbers, number))
        return;
    pg_count_members(pg, peer, -1);
    pg_member_set_trim(pg, s);
}

void pg_clear(struct pg *pg, struct pg_peer *peer)
{
    LIST_FOR_EACH_SAFE (struct pg_member_set, s, &peer->sets, in) {
        pg_count_members(pg, peer, -(int64_t)s->numbers.count);
        index_set_fini(&s->numbers);
        pg_member_set_trim(pg, s);
    }
}

/* ---- processes of this node -------------------------------------------------------------------------------------- */

static struct pg_own *pg_own_find(const struct pg *pg, uint64_t number)
{
    struct hash_node *b = hash_table_find(&pg->own, siphash13(pg->config.key, &number, sizeof number));
    while (b != NULL && ((struct pg_own *)b)->number != number)
        b = hash_table_find_next(b);
    return (struct pg_own *)b;
}

static struct pg_own *pg_own_make(struct pg *pg, uint64_t number, const char *capability)
{
    struct pg_own *o = calloc(1, sizeof *o);
    if (o == NULL)
        return NULL;
    o->hashed.hash = siphash13(pg->config.key, &number, sizeof number);
    o->number = number;
    o->capability = capability;
    if (hash_table_add(&pg->own, &o->hashed))
        return o;
    free(o);
    return NULL;
}

static void pg_own_trim(struct pg *pg, struct pg_own *o)
{
    if (o->groups.count > 0)
        return;
    hash_table_remove(&pg->own, &o->hashed);
    hash_table_shrink(&pg->own);
    free(o);
}

bool pg_is_member(const struct pg *pg, uint64_t number)
{
    return pg_own_find(pg, number) != NULL;
}

uint32_t pg_count_groups_of(const struct pg *pg, uint64_t number)
{
    const struct pg_own *o = pg_own_find(pg, number);
    return o != NULL ? o->groups.count : 0;
}

const char *pg_capability_of(const struct pg *pg, uint64_t number)
{
    const struct pg_own *o = pg_own_find(pg, number);
    return o != NULL ? o->capability : NULL;
}

int pg_add_local(struct pg *pg, mesh_term group, uint64_t number, const char *capability)
{
    struct pg_own *o = pg_own_find(pg, number);
    struct pg_group *g = pg_group_find(pg, group);
    if (o != NULL && g != NULL && index_set_contains(&o->groups, (uintptr_t)g))
        return MESH_EEXISTS;
    if (o != NULL && o->groups.count == pg->config.max_own_groups)
        return limit_refuse(pg->config.service->limits, LIMIT_SUBSCRIPTIONS, MESH_ELIMIT);
    if (o == NULL)
        o = pg_own_make(pg, number, capability);
    if (o == NULL)
        return MESH_ENOMEM;
    int rc = pg_add(pg, &pg->self, group, number);
    if (rc == MESH_OK && !index_set_add(&o->groups, (uintptr_t)pg_group_find(pg, group))) {
        pg_remove(pg, &pg->self, group, number);
        rc = MESH_ENOMEM;
    }
    pg_own_trim(pg, o);
    return rc;
}

bool pg_remove_local(struct pg *pg, mesh_term group, uint64_t number)
{
    struct pg_own *o = pg_own_find(pg, number);
    const struct pg_group *g = pg_group_find(pg, group);
    if (o == NULL || g == NULL || !index_set_remove(&o->groups, (uintptr_t)g))
        return false;
    pg_remove(pg, &pg->self, group, number);
    pg_own_trim(pg, o);
    return true;
}

const struct pg_group *pg_any_group(const struct pg *pg, uint64_t number)
{
    const struct pg_own *o = pg_own_find(pg, number);
    assert(o == NULL || o->groups.count > 0);
    return o != NULL ? (const struct pg_group *)(uintptr_t)o->groups.numbers[0] : NULL;
}

/* ---- teardown ---------------------------------------------------------------------------------------------------- */

static void pg_members_drop_own(struct hash_node *b)
{
    index_set_fini(&((struct pg_own *)b)->groups);
    free(b);
}

void pg_members_fini(struct pg *pg)
{
    LIST_FOR_EACH (struct pg_peer, p, &pg->peers, in)
        pg_clear(pg, p);
    pg_clear(pg, &pg->self);
    hash_table_fini(&pg->own, pg_members_drop_own);
    assert(pg->groups.count == 0); /* a group is freed with its last member set */
    hash_table_fini(&pg->groups, NULL);
}
