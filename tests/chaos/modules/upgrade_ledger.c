/* The durable module of restarts/upgrade.py. A ledger appends a row for every change that reaches it, also for a
 * repeated one: [Kind, Number, From, To]. From is the release on which the change began, and To the one that handled
 * it.
 *
 * A call or a cast %{kind: _, number: _, n: _, to: _} is answered with the number of rows:
 *
 *     kind        effect
 *     "post"      posts the numbers from `number` to number + n - 1 to the ledger `to`, which appends them
 *     "reminder"  sets a reminder that is due in n ms, and appends a row
 *     "fetch"     saves a fetch, whose outcome appends a row
 *     "cron"      sets a cron reminder, which appends a row for each minute since 1970 for which it was due
 *     any other   appends a row of that kind
 *
 * A hook and a client's event also append a row, and the latter is broadcast. The call "read" returns all rows. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <mesh.h>

#define LEDGER_RELEASE mesh_str(MESH_VERSION_STRING)

enum { LEDGER_MINUTE_MS = 60000 };

struct ledger {
    uint64_t rows;
};

static const mesh_field ledger_fields[] = {MESH_FIELD(struct ledger, rows), {0}};

static int ledger_append(mesh_process *self, struct ledger *ledger, const char *kind, uint64_t number, mesh_bytes from)
{
    const mesh_bytes key = mesh_key_uint(ledger->rows);
    const int error = mesh_table_putf(self, "rows", key, "[~s, ~u, ~b, ~b]", kind, number, from, LEDGER_RELEASE);
    ledger->rows++;
    return error ? error : mesh_tag(self, "rows", mesh_key_uint(ledger->rows));
}

static int ledger_read(mesh_process *self, const struct ledger *ledger, mesh_from from)
{
    mesh_buf list;
    mesh_result row;
    mesh_buf_init(&list);
    int error = mesh_put_list(&list, (uint32_t)ledger->rows);
    for (uint64_t i = 0; error == MESH_OK && i < ledger->rows; i++) {
        error = mesh_table_get(self, "rows", mesh_key_uint(i), &row);
        error = error ? error : mesh_put_term(&list, row.value);
    }
    error = error ? error : mesh_put_empty(&list);
    error = error ? error : mesh_reply(from, mesh_buf_term(&list));
    mesh_buf_fini(&list);
    return error;
}

static int ledger_post(mesh_process *self, mesh_bytes id, uint64_t number, uint64_t count)
{
    const mesh_request to = {.capability = "lanes", .module = "Ledger", .id = id};
    int error = MESH_OK;
    for (uint64_t i = 0; error == MESH_OK && i < count; i++)
        error = mesh_postf(self, &to, "{:post, ~u, ~b}", number + i, LEDGER_RELEASE);
    return error;
}

static int ledger_fetch(mesh_process *self, const char *name, uint64_t number)
{
    mesh_buf message;
    mesh_buf_init(&message);
    int error = mesh_build(&message, "{~u, ~b}", number, LEDGER_RELEASE);
    const mesh_fetch_request request = {.size = sizeof request,
                                        .service = "provider",
                                        .url = "/",
                                        .message = mesh_buf_term(&message),
                                        .attempts = 30,
                                        .retry_ms = 250};
    error = error ? error : mesh_fetch(self, name, &request, NULL);
    mesh_buf_fini(&message);
    return error;
}

static int ledger_handle_cast(mesh_process *self, void *state, mesh_term message)
{
    uint64_t number, n;
    mesh_bytes given, to, from;
    char kind[16], name[24];
    if (mesh_match(message, "{:post, ~u, ~b}", &number, &from) == MESH_OK)
        return ledger_append(self, state, "post", number, from);
    const int error = mesh_match(message, "%{kind: ~b, number: ~u, n: ~u, to: ~b}", &given, &number, &n, &to);
    if (error)
        return error;
    snprintf(kind, sizeof kind, "%.*s", (int)given.len, (const char *)given.data);
    snprintf(name, sizeof name, "%" PRIu64, number);
    if (strcmp(kind, "post") == 0)
        return ledger_post(self, to, number, n);
    if (strcmp(kind, "reminder") == 0)
        return mesh_remindf(self, name, mesh_now_ms() + n, 0, "{~u, ~b}", number, LEDGER_RELEASE);
    if (strcmp(kind, "fetch") == 0)
        return ledger_fetch(self, name, number);
    if (strcmp(kind, "cron") == 0)
        return mesh_remind_cronf(self, "cron", "* * * * *", "UTC", "~b", LEDGER_RELEASE);
    return ledger_append(self, state, kind, number, LEDGER_RELEASE);
}

static int ledger_handle_hook(mesh_process *self, struct ledger *ledger, mesh_from from, mesh_bytes body)
{
    uint64_t number = 0;
    for (size_t i = 0; i < body.len; i++)
        number = number * 10 + (uint64_t)(((const char *)body.data)[i] - '0');
    const int error = ledger_append(self, ledger, "hook", number, LEDGER_RELEASE);
    return error ? error : mesh_hook_reply(from, 200, "null");
}

static int ledger_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct ledger *ledger = state;
    mesh_hook_request hook;
    uint64_t number;
    int error;
    if (mesh_match(message, "\"read\"") == MESH_OK)
        return ledger_read(self, ledger, from);
    if (mesh_hook_read(message, &hook) == MESH_OK)
        return ledger_handle_hook(self, ledger, from, hook.body);
    if (mesh_match(message, "{:join, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, %{}}");
    if (mesh_match(message, "{:event, _, _, ~u}", &number) == MESH_OK) {
        error = ledger_append(self, ledger, "event", number, LEDGER_RELEASE);
        error = error ? error : mesh_broadcastf(self, "appended", "%{number: ~u}", number);
    } else {
        error = ledger_handle_cast(self, ledger, message);
    }
    return error ? error : mesh_replyf(from, "~u", ledger->rows);
}

static int ledger_handle_info(mesh_process *self, void *state, mesh_term message)
{
    uint64_t number, at_ms, missed;
    mesh_bytes from;
    if (mesh_match(message, "{:left, _}") == MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "{:fetched, _, %{status: 200}, {~u, ~b}}", &number, &from) == MESH_OK)
        return ledger_append(self, state, "fetch", number, from);
    if (mesh_match(message, "{:reminder, _, _, _, {~u, ~b}}", &number, &from) == MESH_OK)
        return ledger_append(self, state, "reminder", number, from);
    int error = mesh_match(message, "{:reminder, \"cron\", ~u, ~u, ~b}", &at_ms, &missed, &from);
    for (uint64_t i = 0; error == MESH_OK && i <= missed; i++)
        error = ledger_append(self, state, "cron", at_ms / LEDGER_MINUTE_MS + i, from);
    return error;
}

static const mesh_module ledger_module = {.size = sizeof ledger_module,
                                          .name = "Ledger",
                                          .fields = ledger_fields,
                                          .handle_call = ledger_handle_call,
                                          .handle_cast = ledger_handle_cast,
                                          .handle_info = ledger_handle_info,
                                          .durable = true,
                                          .presence = true};

MESH_PLUGIN(&ledger_module);
