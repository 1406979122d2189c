/* The in-memory snapshot store: keys, epochs, growth and concurrent use. */
#include "actor/state/snapshots.h"

#include <pthread.h>

#include <mesh/node.h>

#include "support/check.h"
#include "support/id_count.h"

static struct snapshots store;

static int set_up(void **state)
{
    (void)state;
    const unsigned char key[SIPHASH_KEY_BYTES] = {4, 5, 6};
    snapshots_init(&store, siphash_key_of(key));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    snapshots_fini(&store);
    return 0;
}

FIXTURE(set_up, tear_down)

static mesh_store_key key_of(const char *capability, const char *module, const char *id)
{
    return (mesh_store_key){.capability = capability, .module = module, .id = mesh_str(id)};
}

static int save_term(const mesh_store_key *key, uint64_t epoch, mesh_term term)
{
    return snapshots_save(&store, key, &(struct saved_state){{.epoch = epoch, .changed = 2}, .snapshot = term}, NULL);
}

/* Saves a number as the snapshot. */
static int save(const mesh_store_key *key, uint64_t epoch, int n)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    assert_int_equal(mesh_build(&buf, "~i", n), MESH_OK);
    int rc = save_term(key, epoch, mesh_buf_term(&buf));
    mesh_buf_fini(&buf);
    return rc;
}

/* Returns the saved number, or -1 if there is none. */
static int load(const mesh_store_key *key)
{
    mesh_buf buf;
    int n = -1;
    mesh_buf_init(&buf);
    int rc = snapshots_load(&store, key, &buf, &(uint32_t){0});
    if (rc == MESH_OK)
        assert_int_equal(mesh_match(mesh_buf_term(&buf), "~i", &n), MESH_OK);
    else
        assert_int_equal(rc, MESH_ENOPROCESS);
    mesh_buf_fini(&buf);
    return n;
}

static void forget(const mesh_store_key *key)
{
    assert_int_equal(snapshots_forget(&store, key, UINT64_MAX), MESH_OK);
}

TEST(memory_is_freed)
{
    enum { MANY = 20000 };
    char id[16];
    for (int i = 0; i < MANY; i++) {
        snprintf(id, sizeof id, "actor_%d", i);
        mesh_store_key key = key_of("game", "Counter", id);
        assert_int_equal(save(&key, 1, i), MESH_OK);
    }
    assert_in_range(atomic_load(&store.bytes), 50 * MANY, 100 * MANY);
    for (int i = 0; i < MANY; i++) {
        snprintf(id, sizeof id, "actor_%d", i);
        mesh_store_key key = key_of("game", "Counter", id);
        assert_int_equal(snapshots_forget(&store, &key, 1), MESH_OK);
    }
    assert_int_equal(atomic_load(&store.bytes), 0);
    /* 16 empty chunks are kept for reuse, and the others have returned their pages. */
    assert_int_equal(store.cells.empty, 16);
}

TEST(an_older_epoch_cannot_delete_a_snapshot)
{
    mesh_store_key key = key_of("c", "m", "x");
    assert_int_equal(snapshots_forget(&store, &key, 5), MESH_OK);
    assert_int_equal(save(&key, 5, 1), MESH_OK);
    assert_int_equal(snapshots_forget(&store, &key, 4), MESH_EMOVED);
    assert_int_equal(load(&key), 1);
    assert_int_equal(snapshots_forget(&store, &key, 5), MESH_OK);
    assert_int_equal(load(&key), -1);
}

static void *save_many(void *arg)
{
    char id[32];
    for (int i = 0; i < 3000; i++) {
        snprintf(id, sizeof id, "%s %d", (const char *)arg, i % 500);
        mesh_store_key key = key_of("c", "m", id);
        save(&key, 1, i);
        if (i % 7 == 0)
            snapshots_forget(&store, &key, 1);
    }
    return NULL;
}

TEST(threads_share_the_table)
{
    static char names[3][2] = {"a", "b", "c"};
    pthread_t threads[3];
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, save_many, names[i]), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(count_ids(&store.table), atomic_load(&store.count));
}

TEST(an_empty_store_has_nothing)
{
    mesh_store_key key = key_of("c", "m", "x");
    assert_true(snapshots_empty(&store));
    assert_int_equal(load(&key), -1);
    forget(&key); /* forgetting a missing snapshot does nothing */
    assert_true(snapshots_empty(&store));
}

TEST(a_snapshot_is_kept_until_it_is_forgotten)
{
    mesh_store_key key = key_of("c", "m", "x");
    assert_int_equal(save(&key, 1, 7), MESH_OK);
    assert_false(snapshots_empty(&store));
    assert_int_equal(load(&key), 7);
    assert_true(snapshots_has(&store, &key));
    assert_int_equal(load(&key), 7); /* a load keeps the snapshot, for a restart after a crash */
    forget(&key);
    assert_int_equal(load(&key), -1);
    assert_true(snapshots_empty(&store));
}

TEST(a_newer_epoch_wins)
{
    mesh_store_key key = key_of("c", "m", "x");
    assert_int_equal(save(&key, 5, 50), MESH_OK);
    assert_int_equal(save(&key, 4, 40), MESH_EMOVED);
    assert_int_equal(load(&key), 50);
    assert_int_equal(save(&key, 5, 51), MESH_OK); /* a later save in the same epoch is accepted */
    assert_int_equal(load(&key), 51);
    assert_int_equal(save(&key, UINT64_MAX, 60), MESH_OK);
    assert_int_equal(load(&key), 60);
    assert_int_equal(atomic_load(&store.count), 1);
    forget(&key);
    assert_int_equal(save(&key, 1, 10), MESH_OK); /* the old epoch is forgotten too */
}

TEST(capability_module_and_id_are_the_key)
{
    const mesh_store_key keys[] = {key_of("a", "bc", "x"), key_of("ab", "c", "x"),  key_of("a", "b", "cx"),
                                   key_of("a", "bc", "y"), key_of("a", "bc", "xx"), key_of("a", "bc", "X")};
    enum { KEYS = sizeof keys / sizeof *keys };
    for (int i = 0; i < KEYS; i++)
        assert_int_equal(save(&keys[i], 1, i), MESH_OK);
    for (int i = 0; i < KEYS; i++)
        assert_int_equal(load(&keys[i]), i);
    forget(&keys[2]);
    for (int i = 0; i < KEYS; i++)
        assert_int_equal(load(&keys[i]), i == 2 ? -1 : i);
}

/* An id may contain NUL, even as its last byte. */
TEST(ids_are_any_bytes)
{
    for (int byte = 0; byte < 256; byte++)
        for (size_t len = 1; len <= 2; len++) {
            const uint8_t id[2] = {(uint8_t)byte, 0};
            mesh_store_key key = {.capability = "c", .module = "m", .id = {id, len}};
            assert_int_equal(load(&key), -1);
            assert_int_equal(save(&key, 1, 2 * byte + (int)len), MESH_OK);
            assert_int_equal(load(&key), 2 * byte + (int)len);
        }
    assert_int_equal(atomic_load(&store.count), 512);
}

TEST(the_longest_names_fit)
{
    static char name[MESH_NAME_SIZE], id[MESH_ID_MAX];
    memset(name, 'n', sizeof name - 1);
    memset(id, 'i', sizeof id);
    mesh_store_key key = {.capability = name, .module = name, .id = {id, sizeof id}};
    assert_int_equal(save(&key, 1, 1), MESH_OK);
    id[MESH_ID_MAX - 1] = 'j';
    assert_int_equal(load(&key), -1);
    assert_int_equal(save(&key, 1, 2), MESH_OK);
    assert_int_equal(load(&key), 2);
    id[MESH_ID_MAX - 1] = 'i';
    assert_int_equal(load(&key), 1);
}

/* The buffer's previous content is discarded, and a large snapshot is loaded whole. */
TEST(a_load_overwrites_the_buffer)
{
    static uint8_t bytes[100000];
    mesh_store_key key = key_of("c", "m", "x"), none = key_of("c", "m", "y");
    mesh_buf term, out;
    mesh_buf_init(&term);
    mesh_buf_init(&out);
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 7);
    mesh_bytes binary = {bytes, sizeof bytes};
    assert_int_equal(mesh_build(&term, "~b", binary), MESH_OK);
    assert_int_equal(save_term(&key, 1, mesh_buf_term(&term)), MESH_OK);
    assert_int_equal(mesh_build(&out, ":before"), MESH_OK);
    assert_int_equal(snapshots_load(&store, &none, &out, &(uint32_t){0}), MESH_ENOPROCESS);
    assert_int_equal(mesh_match(mesh_buf_term(&out), ":before"), MESH_OK);
    assert_int_equal(snapshots_load(&store, &key, &out, &(uint32_t){0}), MESH_OK);
    assert_int_equal(out.len, term.len);
    assert_memory_equal(out.data, term.data, term.len);
    mesh_buf_fini(&term);
    mesh_buf_fini(&out);
}

TEST(the_table_grows)
{
    enum { MANY = 10000 };
    char id[16];
    for (int i = 0; i < MANY; i++) {
        snprintf(id, sizeof id, "%d", i);
        mesh_store_key key = key_of("c", "m", id);
        assert_int_equal(save(&key, 1, i), MESH_OK);
    }
    assert_int_equal(atomic_load(&store.count), MANY);
    for (int i = 0; i < MANY; i++) {
        snprintf(id, sizeof id, "%d", i);
        mesh_store_key key = key_of("c", "m", id);
        assert_int_equal(load(&key), i);
        if (i % 3 != 0)
            forget(&key);
    }
    assert_int_equal(atomic_load(&store.count), (MANY + 2) / 3);
}

static void *come_and_go(void *arg)
{
    char id[32];
    for (int i = 0; i < 1000; i++) {
        snprintf(id, sizeof id, "%s %d", (const char *)arg, i);
        mesh_store_key own = key_of("c", "m", id), shared = key_of("c", "m", "shared");
        save(&own, 1, i);
        save(&shared, (uint64_t)i, i);
        load(&own);
        load(&shared);
        forget(&own);
    }
    return NULL;
}

TEST(any_thread_may_save_and_load)
{
    static char names[3][2] = {"a", "b", "c"};
    pthread_t threads[3];
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, come_and_go, names[i]), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    mesh_store_key shared = key_of("c", "m", "shared");
    assert_int_equal(load(&shared), 999); /* the highest epoch wins, from any thread */
    assert_int_equal(atomic_load(&store.count), 1);
}

/* ---- Shards ---- */

TEST(a_snapshot_can_be_taken_out)
{
    mesh_store_key key = key_of("c", "m", "x"), other = key_of("c", "m", "y");
    struct saved_state left;
    int n = 0;
    assert_null(snapshots_take(&store, &key, &left));
    assert_int_equal(save(&key, 7, 1), MESH_OK);
    assert_null(snapshots_take(&store, &other, &left));
    struct snapshot_entry *taken = snapshots_take(&store, &key, &left);
    assert_non_null(taken);
    assert_int_equal(left.version.epoch, 7);
    assert_int_equal(mesh_match(left.snapshot, "~i", &n), MESH_OK);
    assert_int_equal(n, 1);
    assert_true(snapshots_empty(&store));
    snapshots_free(&store, taken);
}

/*
 * The context of a visit to a shard's snapshots. The visitor takes each one, leaves it, or takes it and saves it again
 * at once, as a node does when no other node has the capability.
 */
struct taking {
    uint32_t shard, shards;
    bool leaves, saves;
    int seen, taken, sum;
};

static bool filter(void *context, const mesh_store_key *key)
{
    struct taking *t = context;
    assert_string_equal(key->capability, "c");
    assert_string_equal(key->module, "m");
    assert_int_equal(mesh_phash2(key->id, t->shards), t->shard);
    t->seen++;
    return !t->leaves;
}

static void take(void *context, const mesh_store_key *key, const struct saved_state *left)
{
    struct taking *t = context;
    int n = 0;
    assert_int_equal(left->version.epoch, 3);
    assert_int_equal(mesh_match(left->snapshot, "~i", &n), MESH_OK);
    t->taken++;
    t->sum += n;
    if (t->saves)
        assert_int_equal(snapshots_save(&store, key, left, NULL), MESH_OK);
}

static void take_all(struct taking *t)
{
    const struct snapshots_visitor taker = {.filter = filter, .take = take, .context = t};
    for (t->shard = 0; t->shard < t->shards; t->shard++)
        snapshots_take_shard(&store, "c", t->shard, t->shards, &taker);
}

/* Each snapshot belongs to exactly one shard, for any number of shards. */
TEST(the_snapshots_of_a_shard_are_found)
{
    static const uint32_t shards[] = {1, 7, 64, 4096, 10000, 16384, 65536};
    enum { IDS = 500 };
    char id[16];
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "id%d", i);
        mesh_store_key key = key_of("c", "m", id), other = key_of("other", "m", id);
        assert_int_equal(save(&key, 3, i), MESH_OK);
        assert_int_equal(save(&other, 3, i), MESH_OK);
    }
    for (size_t i = 0; i < sizeof shards / sizeof *shards; i++) {
        struct taking left = {.shards = shards[i], .leaves = true}, saved = {.shards = shards[i], .saves = true};
        take_all(&left);
        assert_int_equal(left.seen, IDS);
        assert_int_equal(left.taken, 0);
        take_all(&saved);
        assert_int_equal(saved.taken, IDS);
        assert_int_equal(saved.sum, IDS * (IDS - 1) / 2);
        /* The count includes the snapshots that were saved again. */
        assert_int_equal(atomic_load(&store.count), 2 * IDS);
    }
    struct taking all = {.shards = 4096};
    take_all(&all);
    assert_int_equal(all.taken, IDS);
    assert_int_equal(atomic_load(&store.count), IDS); /* only the snapshots of the other capability remain */
}

/* ---- Memory ---- */
