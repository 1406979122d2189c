/*
 * Tests that reclaiming the rows of a forgotten sender deletes nothing that a node has begun to use meanwhile.  The
 * check for running nodes comes between the scan and the deletion, so the tests simulate a node's writes in that check.
 */

#include "actor/durable/posts/posts_reclaim.h"
#include "actor/durable/posts/posts_rows.h"
#include "support/check.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, MANY_SENDERS = STORE_MARKS_LOADED / 2 + 10 /* more senders than fit in one page */ };

static void count_mark(void *context, const struct store_row *row)
{
    *(int *)context += row->part == STORE_MARK;
}

static int marks_of(struct store *store, const char *id, struct store_version *version)
{
    const struct store_id of = step_id(id);
    int marks = 0;
    assert_int_equal(store_load(store, &of, version, count_mark, &marks), MESH_OK);
    return marks;
}

static void assert_marks(struct store *store, const char *id, int count)
{
    assert_int_equal(marks_of(store, id, &(struct store_version){0}), count);
}

static void save_mark(struct store *store, const char *id, mesh_bytes sender)
{
    const struct store_row row = {.part = STORE_MARK, .name = sender, .value = mesh_str("number")};
    struct store_save save = {.of = step_id(id), .rows = &row, .row_count = 1};
    (void)marks_of(store, id, &save.expected);
    save.version = step_version(save.expected.count + 1);
    step_save(store, &save, MESH_OK);
}

/*
 * Saves the rows that a handled post leaves: the sequence number of the sender, which has no state, and the mark of
 * "receiver" for that sender.
 */
static void save_post(struct store *store, const char *sender)
{
    char key[POSTS_KEY_BYTES];
    const struct store_id of = step_id(sender);
    save_mark(store, sender, mesh_str(""));
    save_mark(store, "receiver", (mesh_bytes){key, posts_key(key, of.capability, of.module, of.id)});
}

static int open_store(void **state)
{
    struct store *store = NULL;
    if (folder_make(state) != 0 || store_open(folder_path("store.db"), &store, &(mesh_reason){""}) != MESH_OK)
        return -1;
    *state = store;
    save_post(store, "sender");
    return 0;
}

static int close_store(void **state)
{
    store_close(*state, LONG_MS);
    return folder_remove(state);
}

FIXTURE(open_store, close_store)

static int reclaim(struct store *store, int (*require_no_nodes)(struct store *store, mesh_reason *why))
{
    struct posts_reclaim_request request = {mesh_str("cap"), mesh_str("Mod"), .with_numbers = true, .deletes = true,
                                            .require_no_nodes = require_no_nodes};
    return posts_reclaim(store, &request, &(mesh_reason){""});
}

static int find_a_node(struct store *store, mesh_reason *why)
{
    (void)store;
    (void)why;
    return MESH_ESTUCK;
}

/* A node that has started may still hold a duplicate of an acknowledged post, which only the mark would stop. */
TEST(nothing_is_deleted_once_a_node_has_started)
{
    assert_int_equal(reclaim(*state, find_a_node), MESH_ESTUCK);
    assert_marks(*state, "receiver", 1);
    assert_marks(*state, "sender", 1);
}

static int post_again(struct store *store, mesh_reason *why)
{
    (void)why;
    save_post(store, "sender");
    return MESH_OK;
}

/* Without the mark, the new post would be handled twice if its acknowledgement is lost. */
TEST(a_mark_that_has_advanced_stays)
{
    assert_int_equal(reclaim(*state, post_again), MESH_ESTUCK);
    assert_marks(*state, "receiver", 1);
    assert_int_equal(reclaim(*state, NULL), MESH_OK);
    assert_marks(*state, "receiver", 0);
    assert_marks(*state, "sender", 0);
}

static int post_again_after_the_marks(struct store *store, mesh_reason *why)
{
    return marks_of(store, "receiver", &(struct store_version){0}) == 0 ? post_again(store, why) : MESH_OK;
}

/* Without its stored sequence number, the sender's next post would be dropped as a duplicate. */
TEST(a_number_that_has_advanced_stays)
{
    assert_int_equal(reclaim(*state, post_again_after_the_marks), MESH_ESTUCK);
    assert_marks(*state, "receiver", 1);
    assert_marks(*state, "sender", 1);
}

TEST(its_own_deletions_do_not_end_a_run)
{
    char sender[16];
    for (int i = 0; i < MANY_SENDERS; i++) {
        snprintf(sender, sizeof sender, "%d", i);
        save_post(*state, sender);
    }
    assert_int_equal(reclaim(*state, NULL), MESH_OK);
    assert_marks(*state, "receiver", 0);
    assert_marks(*state, sender, 0);
}
