/* Tests of cluster_check. They corrupt the state of two nodes during a hand-off, one field at a time, and expect it to
 * name the violated invariant. */
#include "cluster/shards/busy.h"
#include "cluster/shards/claims.h"
#include "cluster/shards/migration.h"
#include "unit/cluster/shards/pair.h"

/* Changes a field, expects an invariant whose text contains `text` to fail, and restores the field. */
#define CORRUPT(c, field, change, text)                                                                                \
    do {                                                                                                               \
        unsigned char saved[sizeof(field)];                                                                            \
        memcpy(saved, &(field), sizeof saved);                                                                         \
        field change;                                                                                                  \
        const char *violated = cluster_check(c);                                                                       \
        memcpy(&(field), saved, sizeof saved);                                                                         \
        if (violated == NULL || strstr(violated, text) == NULL)                                                        \
            fail_msg("%s %s: %s", #field, #change, violated != NULL ? violated : "not detected");                      \
        assert_null(cluster_check(c));                                                                                 \
    } while (0)

/* Node a is releasing `moving` to b, with one busy process and one unacknowledged snapshot. It keeps `staying`. */
struct fixture {
    struct pair pair;
    struct cluster *a, *b;
    struct cluster_cap *a_cap, *b_cap;
    uint32_t moving, staying;
};

static const uint8_t snapshot_bytes[] = {97, 7};
static const struct cluster_state saved_state = {.epoch = 5, .snapshot = {snapshot_bytes, sizeof snapshot_bytes}};

static struct cluster_key key_of(const char *id, uint32_t shard)
{
    return (struct cluster_key){mesh_str("game"), mesh_str("M"), mesh_str(id), shard};
}

static int set_up(void **state)
{
    static struct fixture f;
    struct pair *p = &f.pair;
    pair_init(p, 2);
    pair_register(p, 0);
    pair_link(p, 0, 1);
    p->node[0].slow = true;
    pair_register(p, 1);
    pair_wait(p, 1100);
    f.a = p->node[0].cluster;
    f.b = p->node[1].cluster;
    f.a_cap = capability_find(f.a, mesh_str("game"));
    f.b_cap = capability_find(f.b, mesh_str("game"));
    f.moving = pair_saw(p, 0, CLUSTER_RELEASE)->shard;
    f.staying = pair_held(p, 0);
    const struct cluster_key busy = key_of("busy", f.moving), idle = key_of("idle", f.moving);
    pair_hold_back(p, 1, 0);
    cluster_busy(f.a, &busy);
    cluster_snapshot(f.a, &idle, &saved_state);
    pair_run(p);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    pair_let_go(&f->pair, 1, 0);
    pair_fini(&f->pair);
    return 0;
}

FIXTURE(set_up, tear_down)

TEST(member_errors_are_named)
{
    struct cluster *a = ((struct fixture *)*state)->a;
    CORRUPT(a, a->peers.ready, ++, "links are counted");
    CORRUPT(a, a->links.digest, ++, "the digest is the sum");
    CORRUPT(a, a->links.differing, ++, "another digest");
    CORRUPT(a, a->partition.lost, ++, "partitioned peers");
    CORRUPT(a, a->pause.probes, ++, "open probes");
    CORRUPT(a, a->members[1].link, = LINK_DOWN, "a lost peer has no table");
}

TEST(shard_errors_are_named)
{
    struct fixture *f = *state;
    struct shard_record *held = &f->a_cap->records[f->staying], *moving = &f->a_cap->records[f->moving];
    CORRUPT(f->a, f->a_cap->held, --, "counted by state");
    CORRUPT(f->a, f->a_cap->entries, --, "table entries");
    CORRUPT(f->a, f->a_cap->view.node_count, --, "active nodes");
    CORRUPT(f->a, f->a->drain, = DRAIN_RUNNING, "agrees with the drain");
    CORRUPT(f->a, held->flags, |= SHARD_ORPHANS, "flags are legal");
    CORRUPT(f->a, moving->flags, |= SHARD_CONTESTED, "flags are legal");
    CORRUPT(f->a, held->flags, |= SHARD_PAUSED, "paused only while");
    CORRUPT(f->a, moving->flags, |= SHARD_ORPHANS, "has orphaned snapshots");
    CORRUPT(f->a, moving->flags, |= SHARD_YIELDED, "has a deadline");
    CORRUPT(f->a, held->promise, = 1, "promised to this node");
    CORRUPT(f->a, moving->promise, = 2, "names a ready peer");
}

TEST(claim_errors_are_named)
{
    struct fixture *f = *state;
    struct claim *claim = f->b_cap->claims;
    CORRUPT(f->b, claim->missing[0], --, "missing grants");
    CORRUPT(f->b, claim->remaining, --, "open shards");
    CORRUPT(f->b, claim->count, --, "every linked C node");
    CORRUPT(f->b, claim->set.at[0], = (uint16_t)f->staying, "in the state claiming");
}

TEST(handoff_errors_are_named)
{
    struct fixture *f = *state;
    struct handoff *out = &f->a->members[1].out;
    const struct cluster_key key = key_of("busy", f->moving);
    struct busy *busy = *busy_find(f->a_cap, &key);
    CORRUPT(f->a, out->count, --, "counts its entries");
    CORRUPT(f->a, out->bytes, --, "counts its entries");
    CORRUPT(f->a, out->in_flight_bytes, = 0, "bytes in flight");
    CORRUPT(f->a, f->a_cap->queued, --, "queued snapshots");
    CORRUPT(f->a, f->a_cap->busy_local, --, "busy processes are counted");
    CORRUPT(f->a, busy->source, = 1, "is local, or");
    CORRUPT(f->a, busy->receivers[0], |= 1U << SELF, "only to ready peers");
    out->priority = out->first; /* This entry has already been sent, so the pointer is invalid. */
    assert_non_null(strstr(cluster_check(f->a), "pointers are in its list"));
    out->priority = NULL;
}

TEST(merge_errors_are_named)
{
    struct fixture *f = *state;
    const struct cluster_key key = key_of("idle", f->moving);
    heal_await(f->a, f->a_cap, f->staying, 1);
    duplicates_add(f->b, f->b_cap, &key, &saved_state, 1);
    assert_true(cluster_queue_conflict(f->b, &key, &saved_state));
    CORRUPT(f->a, f->a_cap->records[f->staying].flags, = 0, "is not served");
    CORRUPT(f->a, f->a_cap->heals->count, ++, "set of shards is counted");
    CORRUPT(f->b, f->b_cap->conflicts->bytes, = 0, "bytes of conflicting snapshots");
    CORRUPT(f->b, f->b_cap->records[f->moving].flags, = 0, "follows its shard");
    CORRUPT(f->b, f->b_cap->duplicates->count[f->moving], --, "duplicate filter counts");
    CORRUPT(f->b, f->b_cap->duplicates->first[f->moving]->from, = 2, "expected only from ready peers");
}

/* The bitmap of copied shards is sized for the old shard count, and must not outlive it. */
TEST(a_new_shard_count_ends_copies)
{
    struct fixture *f = *state;
    const mesh_bytes game = mesh_str("game");
    uint16_t beam;
    grants_release(f->a, f->a_cap, f->staying, NO_MEMBER, 0);
    orphans_send(f->a, f->a_cap, f->staying, 1);
    CORRUPT(f->a, f->a_cap->copies->count, ++, "set of shards is counted");
    assert_int_equal(cluster_link_up(f->a, mesh_str("e@h"), 9, CLUSTER_BEAM, &beam), MESH_OK);
    cluster_beam_capabilities(f->a, beam, &game, 1, 4096);
    pair_run(&f->pair);
    assert_null(f->a_cap->copies);
}
