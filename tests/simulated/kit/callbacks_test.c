/* Compares the manual's table of what each callback may do with the runtime's table, and with the API's results. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/gate.h"
#include "actor/durable/rows.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/relations.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

static const char *const rule_words[] = {[ALLOW] = "yes", [IGNORE] = "ignored", [REFUSE] = "refused"};

static const struct situation {
    const char *row;      /* the label of the row in the manual's table */
    const char *function; /* the module's function that runs in this situation */
    const char *event;    /* the client event that causes the situation, or NULL if the join does */
} situations[CALLBACK_COUNT] = {
    [IN_HANDLER] = {"a handler, or `conflict`", "room_call", "change"},
    [IN_START] = {"`init` or `restore` at a start", "room_start", NULL},
    [IN_REPLACING_RESTORE] = {"`restore` of a running process", "room_start", "bad"},
    [IN_SNAPSHOT] = {"`snapshot`", "room_snapshot", "change"},
    [IN_TERMINATE] = {"`terminate`", "room_terminate", "stop"},
    [IN_UNSAVED_TERMINATE] = {"`terminate` of a durable process whose last step is not saved", "room_terminate",
                              "crash"},
    [IN_REPLACED_TERMINATE] = {"`terminate` in a reload or an undone step", "room_terminate", "bad"},
};

/* The operation that a function of the module tries once. */
static struct attempt {
    const char *function;
    enum operation operation;
    int rc;
    bool has_effect;
} attempt;

static bool snapshot_fails;

static void try_operation(mesh_process *self, const char *function)
{
    const mesh_fetch_request request = {.size = sizeof request, .url = "https://example.com/"};
    if (attempt.function == NULL || strcmp(function, attempt.function) != 0)
        return;
    attempt.function = NULL;
    switch (attempt.operation) {
    case OPERATION_REQUEST:
        attempt.rc = mesh_forget(self);
        attempt.has_effect = self->requests.forget;
        break;
    case OPERATION_RELATE:
        mesh_trap_exits(self, true);
        attempt.has_effect = (self->actor->flags & ACTOR_TRAPS) != 0;
        break;
    case OPERATION_SEND_EVENT:
        attempt.rc = mesh_broadcastf(self, "news", "nil");
        /* A starting process has no client yet that could receive the event. */
        attempt.has_effect = self->callback == IN_START;
        break;
    case OPERATION_SAVE_MESSAGE:
        attempt.rc = mesh_remind_everyf(self, "r", 60000, "nil");
        attempt.has_effect = rows_find(self->actor->relations->gate->rows, STORE_REMINDER, mesh_str("r")) != NULL;
        break;
    case OPERATION_FETCH:
        attempt.rc = mesh_fetch(self, "f", &request, NULL);
        attempt.has_effect = mesh_is_fetching(self, "f");
        break;
    default:
        attempt.rc = mesh_table_putf(self, "t", mesh_str("key"), "nil");
        attempt.has_effect = attempt.rc == MESH_OK;
        break;
    }
}

static int room_start(mesh_process *self, void *state, mesh_term term)
{
    (void)mesh_match(term, "~i", (int *)state);
    try_operation(self, __func__);
    return MESH_OK;
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    ++*(int *)state;
    try_operation(self, __func__);
    if (mesh_match(message, "{:event, _, \"bad\", _}") == MESH_OK)
        return MESH_EBADID;
    if (mesh_match(message, "{:event, _, \"crash\", _}") == MESH_OK)
        return MESH_ESYSTEM;
    if (mesh_match(message, "{:event, _, \"stop\", _}") == MESH_OK)
        assert_int_equal(mesh_stop(self, (mesh_term){0}), MESH_OK);
    return mesh_replyf(from, "{:ok, nil}");
}

static int room_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    try_operation(self, __func__);
    return snapshot_fails ? MESH_ESYSTEM : mesh_build(out, "~i", *(const int *)state);
}

static void room_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state, (void)reason;
    try_operation(self, __func__);
}

static mesh_node *start(mesh_store *store)
{
    const mesh_module room = {.size = sizeof room,
                              .name = "Room",
                              .state_size = sizeof(int),
                              .durable = true,
                              .init = room_start,
                              .restore = room_start,
                              .handle_call = room_call,
                              .snapshot = room_snapshot,
                              .terminate = room_terminate};
    mesh_node *node = new_node((mesh_node_options){.log = logged_sink, .store = store});
    serve_module(node, &room, "c");
    return node;
}

static mesh_test_client *join(mesh_node *node, const char *id)
{
    mesh_test_client *client = mesh_test_connect(node, id, NULL);
    assert_string_equal(mesh_test_client_join(client, "c", "Room", id, NULL), "{:ok, nil}");
    return client;
}

static enum callback_rule observe(mesh_node *node, const char *id, mesh_test_client *client, const struct situation *s,
                                  enum operation operation)
{
    attempt = (struct attempt){.function = s->function, .operation = operation};
    if (s->event != NULL)
        (void)mesh_test_client_push(client, s->event, NULL);
    else
        client = join(node, id);
    mesh_test_settle();
    assert_null(attempt.function);
    for (const char *event; (event = mesh_test_client_next(client)) != NULL;)
        attempt.has_effect = attempt.has_effect || strstr(event, "news") != NULL;
    assert_true(attempt.rc == MESH_OK || (attempt.rc == MESH_ECONTEXT && !attempt.has_effect));
    return attempt.rc != MESH_OK ? REFUSE : attempt.has_effect ? ALLOW : IGNORE;
}

static int begin(void **state)
{
    (void)state;
    snapshot_fails = false;
    logged_clear();
    mesh_test_begin(0);
    return 0;
}

FIXTURE(begin, end_test_kit)

TEST_WITH(the_manual_has_the_table, NULL, NULL)
{
    static char page[16384];
    FILE *file = fopen(MESH_TESTS "/../docs/reference/callbacks.md", "r");
    assert_non_null(file);
    assert_in_range(fread(page, 1, sizeof page, file), 1, sizeof page - 1);
    assert_int_equal(fclose(file), 0);
    assert_non_null(strstr(page, "| callback | requests | relations | events | saved messages | fetches | tables |\n"));
    for (enum callback callback = IN_HANDLER; callback < CALLBACK_COUNT; callback++) {
        char row[256];
        snprintf(row, sizeof row, "\n| %s |", situations[callback].row);
        for (enum operation operation = 0; operation < OPERATION_COUNT; operation++)
            snprintf(row + strlen(row), sizeof row - strlen(row), " %s |",
                     rule_words[callback_rule_for(callback, operation)]);
        if (strstr(page, row) == NULL)
            fail_msg("the manual lacks this row:%s", row);
    }
}

TEST(the_api_follows_the_table)
{
    mesh_node *node = start(mesh_test_store());
    for (enum callback callback = IN_HANDLER; callback < CALLBACK_COUNT; callback++) {
        for (enum operation operation = 0; operation < OPERATION_COUNT; operation++) {
            const struct situation *s = &situations[callback];
            const char id[] = {(char)('a' + callback), (char)('a' + operation), '\0'};
            const enum callback_rule seen = observe(node, id, s->event != NULL ? join(node, id) : NULL, s, operation);
            if (seen != callback_rule_for(callback, operation))
                fail_msg("%s, operation %d: %s", s->row, (int)operation, rule_words[seen]);
        }
    }
}

TEST(clients_do_not_hear_a_state_whose_last_snapshot_has_failed)
{
    mesh_node *node = start(mesh_test_store());
    mesh_test_client *client = join(node, "a");
    snapshot_fails = true;
    assert_int_equal(observe(node, "a", client, &situations[IN_TERMINATE], OPERATION_SEND_EVENT), IGNORE);
}

TEST(clients_do_not_hear_a_state_that_the_store_has_refused)
{
    mesh_store *store = mesh_test_store();
    mesh_node *node = start(store), *rival = start(store);
    mesh_test_client *client = join(node, "a");
    (void)join(rival, "a");
    assert_int_equal(observe(node, "a", client, &situations[IN_TERMINATE], OPERATION_SEND_EVENT), IGNORE);
}
