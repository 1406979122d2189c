/*
 * Tests of durable processes that read a change which only the primary database has, before a failover undoes it. Two
 * fake stores act as the primary and its standby. The failover happens between a read and the next commit.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/stored_edits.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"

/* ---- The module ---- */

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *cents = state, n;
    mesh_request to = {.module = "Account", .capability = "bank"};
    int rc = MESH_OK;
    if (mesh_match(message, "{:send, ~b, ~i}", &to.id, &n) == MESH_OK) {
        rc = mesh_postf(self, &to, "~i", n);
        n = -n;
    } else {
        rc = mesh_match(message, "~i", &n);
    }
    return rc == MESH_OK ? mesh_replyf(from, "~i", *cents += n) : rc;
}

static const mesh_module account = {.size = sizeof account,
                                    .name = "Account",
                                    .state_size = sizeof(int64_t),
                                    .handle_call = account_call,
                                    .handle_cast = add_to_int64,
                                    .snapshot = snapshot_int64,
                                    .restore = restore_int64,
                                    .durable = true};

/* ---- Nodes and servers ---- */

static struct fake primary, standby;

/* A node with its own connection to a server. */
struct teller {
    struct fake link;
    struct store *store;
    mesh_node *node;
};

static void teller_start(struct teller *t, struct fake *next_at)
{
    fake_init(&t->link);
    t->link.at = &primary;
    t->link.keys = 1;
    t->link.next_at = next_at;
    t->store = fake_open(&t->link, true);
    t->node = new_node((mesh_node_options){.log = ignore_log});
    t->node->durable.store = t->store;
    serve_module(t->node, &account, "bank");
}

/* Stops a node as if it were killed: none of its further saves reaches the server. */
static void teller_kill(struct teller *t)
{
    t->link.dead = true;
    assert_int_equal(mesh_node_stop(t->node), MESH_OK);
    store_close(t->store, 0);
    fake_fini(&t->link);
}

static const char *say(struct teller *t, const char *id, const char *message)
{
    return mesh_test_call(t->node, "bank", "Account", id, message);
}

static void die(struct fake *link)
{
    link->dead = true;
}

struct copy {
    struct store_row rows[8];
    uint32_t count;
};

/* Collects a row without copying its bytes, which the fake store keeps valid until the row changes. */
static void keep_row(void *context, const struct store_row *row)
{
    struct copy *copy = context;
    assert_true(copy->count < sizeof copy->rows / sizeof *copy->rows);
    copy->rows[copy->count++] = *row;
}

static void replicate(const char *id)
{
    struct store *from = fake_open(&primary, true), *to = fake_open(&standby, true);
    struct copy copy = {.count = 0};
    struct store_save save = {.of = {mesh_str("bank"), mesh_str("Account"), mesh_str(id)},
                              .done = assert_save_succeeded};
    assert_int_equal(store_load(from, &save.of, &save.version, keep_row, &copy), MESH_OK);
    save.rows = copy.rows;
    save.row_count = copy.count;
    store_put(to, &save);
    store_close(to, 1000);
    store_close(from, 0);
}

static int begin(void **state)
{
    (void)state;
    mesh_test_begin(1);
    fake_init(&primary);
    fake_init(&standby);
    return 0;
}

static int end(void **state)
{
    (void)state;
    mesh_test_end();
    fake_fini(&primary);
    fake_fini(&standby);
    return 0;
}

FIXTURE(begin, end)

/* ---- Tests ---- */

TEST(a_loaded_post_is_not_sent_if_its_step_is_lost)
{
    struct teller first, second;
    teller_start(&first, NULL);
    assert_string_equal(say(&first, "a", "100"), "100");
    replicate("a");
    first.link.late = 1;
    first.link.meanwhile = die;
    (void)say(&first, "a", "{:send, \"b\", 5}");
    teller_kill(&first);
    assert_int_equal(fake_count_due(&primary, STORE_POST, UINT64_MAX), 1);

    teller_start(&second, &standby);
    mesh_test_advance(2000);
    assert_true(second.link.loads > 0);
    assert_string_equal(say(&second, "a", "0"), "100");
    assert_string_equal(say(&second, "b", "0"), "0");

    /* The next post reuses the sequence number of the post that the failover has lost. */
    assert_string_equal(say(&second, "a", "{:send, \"b\", 7}"), "93");
    mesh_test_advance(2000);
    assert_string_equal(say(&second, "b", "0"), "7");
    teller_kill(&second);
}

/* Stores the integer reply of a call in *context, or the negated error code if the call has failed. */
static void keep_reply(void *context, int error, const mesh_result *result)
{
    if (error != MESH_OK || mesh_match(result->value, "~i", (int64_t *)context) != MESH_OK)
        *(int64_t *)context = -error;
}

static void pay_once(struct teller *t, const char *key, int64_t *reply)
{
    mesh_buf payload;
    mesh_buf_init(&payload);
    assert_int_equal(mesh_build(&payload, "50"), MESH_OK);
    const mesh_request request = {.module = "Account",
                                  .capability = "bank",
                                  .id = mesh_str("a"),
                                  .payload = mesh_buf_term(&payload),
                                  .timeout_ms = 60000};
    assert_int_equal(mesh_call_once_async(t->node, &request, mesh_str(key), keep_reply, reply), MESH_OK);
    mesh_buf_fini(&payload);
    mesh_test_advance(100);
}

/*
 * The failover rolls the store back to the version that the stale activation has, so that this version matches again.
 */
TEST(a_key_that_was_looked_up_is_not_answered_if_it_is_lost)
{
    struct teller stale, other;
    int64_t reply = 0;
    teller_start(&other, NULL);
    pay_once(&other, "one", &reply);
    pay_once(&other, "two", &reply);
    replicate("a");
    teller_start(&stale, NULL); /* this node loads one key with the process, and looks up the others on demand */
    assert_string_equal(say(&stale, "a", "0"), "100");
    pay_once(&other, "three", &reply);
    teller_kill(&other);

    reply = 0;
    stale.link.next_at = &standby;
    pay_once(&stale, "three", &reply);
    assert_true(stale.link.finds > 0);
    assert_int_equal(reply, -MESH_ENOTSAVED);
    assert_string_equal(say(&stale, "a", "0"), "100");
    pay_once(&stale, "three", &reply);
    assert_int_equal(reply, 150);
    assert_string_equal(say(&stale, "a", "0"), "150");
    teller_kill(&stale);
}

/*
 * An edit that finds no process must still commit, because an earlier attempt may have deleted it only on the primary.
 */
TEST(an_edit_that_finds_nothing_to_do_checks_the_version)
{
    struct stored_edit edit = {.of = {mesh_str("bank"), mesh_str("Account"), mesh_str("a")}};
    struct store *store = fake_open(&primary, true);
    assert_int_equal(stored_edits_run(store, &edit, 1, clock_now_ns() + 1000000000), MESH_OK);
    assert_int_equal(primary.commits, 1);
    assert_false(edit.had_state);
    store_close(store, 0);
}
