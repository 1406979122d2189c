#include "simulated/kit/outside/fetcher.h"

#include <stdio.h>
#include <string.h>

#include "actor/state/stored/store_adapter.h"
#include "base/util/bytes.h"
#include "base/web/web_url.h"
#include "simulated/property/slow_store.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"

enum { HEARD_MAX = 64, HEARD_SIZE = 200, AWAITED_MAX = 64 };

struct scene scene;

static struct store *front;
static mesh_store store;
static char messages[HEARD_MAX][HEARD_SIZE];
static size_t written, taken;

/* ---- The module ---- */

static int start(mesh_process *self, mesh_bytes name)
{
    char text[64];
    snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.data);
    const int rc = mesh_fetch(self, text, &scene.request, &scene.why);
    if (rc == MESH_ENOSERVICE)
        assert_error(rc, MESH_ENOSERVICE);
    return rc;
}

static int start_many(mesh_process *self, uint32_t count)
{
    char name[16];
    int rc = MESH_OK;
    for (uint32_t i = 0; i < count && rc == MESH_OK; i++) {
        snprintf(name, sizeof name, "n%u", i);
        rc = start(self, mesh_str(name));
    }
    return rc;
}

static int run_command(mesh_process *self, mesh_term command)
{
    mesh_bytes name;
    uint32_t count;
    mesh_pid pid;
    if (mesh_match(command, "{:many, ~u}", &count) == MESH_OK)
        return start_many(self, count);
    if (mesh_match(command, "{:block, ~u}", &count) == MESH_OK) {
        slow_store_wait(count);
        return MESH_OK;
    }
    if (mesh_match(command, "{:link, ~p}", &pid) == MESH_OK)
        return mesh_link(self, &pid);
    if (mesh_match(command, "{:remind, ~u}", &count) == MESH_OK)
        return mesh_remindf(self, "r", mesh_now_ms() + count, 0, "nil");
    if (mesh_match(command, "{:fetch, ~b}", &name) == MESH_OK ||
        mesh_match(command, "{:fetch, ~b, _}", &name) == MESH_OK) {
        const int rc = start(self, name);
        if (rc != MESH_OK || mesh_match(command, "{_, _}") == MESH_OK)
            return rc;
        assert_int_equal(mesh_match(command, "{_, _, ~t}", &command), MESH_OK);
    }
    if (mesh_match(command, "{:cancel, \"a\", :crash}") == MESH_OK)
        assert_int_equal(mesh_cancel_fetch(self, "a"), MESH_OK);
    if (mesh_match(command, ":cancel") == MESH_OK || mesh_match(command, "{:cancel, \"a\"}") == MESH_OK)
        return mesh_cancel_fetch(self, "a");
    if (mesh_match(command, ":stop") == MESH_OK || mesh_match(command, ":shutdown") == MESH_OK)
        return mesh_stop(self, mesh_match(command, ":stop") == MESH_OK ? (mesh_term){0} : command);
    return mesh_match(command, ":forget") == MESH_OK ? mesh_forget(self) : MESH_ECRASHED;
}

static struct awaited {
    char name[16];
    mesh_from from;
} awaited[AWAITED_MAX];

static int await_outcome(mesh_process *self, mesh_from from, mesh_bytes name)
{
    struct awaited *entry = awaited;
    while (entry->name[0] != '\0')
        assert_true(++entry < awaited + AWAITED_MAX);
    bytes_to_text(entry->name, name);
    entry->from = from;
    return mesh_is_fetching(self, entry->name) ? MESH_OK : start(self, name);
}

static void reply_with_outcome(mesh_bytes name, const char *summary)
{
    for (struct awaited *entry = awaited; entry < awaited + AWAITED_MAX; entry++)
        if (bytes_equal_text(name, entry->name)) {
            (void)mesh_replyf(entry->from, "~s", summary);
            entry->name[0] = '\0';
        }
}

static int fetcher_call(mesh_process *self, void *state, mesh_from from, mesh_term command)
{
    if (mesh_match(command, ":outcomes") == MESH_OK)
        return mesh_replyf(from, "~u", *(uint64_t *)state);
    mesh_self(self, &scene.pid);
    if (mesh_match(command, ":node") == MESH_OK)
        return mesh_replyf(from, "~a", mesh_node_name(mesh_process_node(self)));
    if (mesh_match(command, "{:pending, \"a\"}") == MESH_OK)
        return mesh_replyf(from, "~a", mesh_is_fetching(self, "a") ? "true" : "false");
    mesh_bytes name;
    if (mesh_match(command, "{:await, ~b}", &name) == MESH_OK)
        return await_outcome(self, from, name);
    const int rc = run_command(self, command);
    return rc == MESH_ECRASHED ? rc : mesh_replyf(from, "~a", rc == MESH_OK ? "ok" : mesh_error_name(rc));
}

static int fetcher_cast(mesh_process *self, void *state, mesh_term command)
{
    (void)state;
    return run_command(self, command);
}

static void summarize(mesh_term info, char *out, mesh_bytes *name)
{
    mesh_bytes data, error, kind;
    unsigned number, attempts;
    if (mesh_match(info, "{:fetch_started, ~b, ~u, _}", name, &number) == MESH_OK) {
        snprintf(out, HEARD_SIZE, "start %u", number);
    } else if (mesh_match(info, "{:fetch_event, ~b, %{data: ~b, name: ~b}, _}", name, &data, &kind) == MESH_OK) {
        snprintf(out, HEARD_SIZE, "%.*s: %.*s", (int)kind.len, (const char *)kind.data, (int)data.len,
                 (const char *)data.data);
        scene.events++;
        scene.event_bytes += data.len;
        if (scene.event_ms > 0)
            slow_store_wait(scene.event_ms);
    } else {
        assert_int_equal(mesh_match(info, "{:fetched, ~b, %{status: ~u, body: ~b, error: ~a, attempts: ~u}, :tag}",
                                    name, &number, &data, &error, &attempts),
                         MESH_OK);
        const mesh_bytes text = number != 0 ? data : error;
        snprintf(out, HEARD_SIZE, "done %u %.*s after %u", number, (int)text.len, (const char *)text.data, attempts);
    }
}

static int fetcher_info(mesh_process *self, void *state, mesh_term info)
{
    uint64_t due_ms;
    if (mesh_match(info, "{:reminder, _, ~u, _, _}", &due_ms) == MESH_OK) {
        scene.reminders++;
        scene.late_ms = mesh_now_ms() - due_ms > scene.late_ms ? mesh_now_ms() - due_ms : scene.late_ms;
        return scene.reminder_fetches ? start(self, mesh_str("r")) : MESH_OK;
    }
    if (mesh_match(info, "{:fetch_attempt, _, _, _}") == MESH_OK)
        return scene.on_attempt(self, info);
    char *summary = messages[written++ % HEARD_MAX];
    mesh_bytes name;
    summarize(info, summary, &name);
    const bool is_outcome = strncmp(summary, "done", 4) == 0;
    scene.found_state = *(uint64_t *)state;
    *(uint64_t *)state += is_outcome;
    if (is_outcome)
        (void)mesh_attempt_key(self, scene.key);
    if (scene.failures > 0 && strstr(summary, scene.failing) != NULL) {
        scene.failures--;
        return MESH_ECRASHED;
    }
    if (is_outcome)
        reply_with_outcome(name, summary);
    if (is_outcome && scene.retry_ms > 0) {
        const uint32_t delay_ms = scene.retry_ms;
        scene.retry_ms = 0;
        return mesh_retry_after(self, delay_ms);
    }
    return is_outcome && scene.refetches ? start(self, name) : MESH_OK;
}

static int fetcher_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state, (void)init_arg;
    return scene.fetches_at_start ? start(self, mesh_str("boot")) : MESH_OK;
}

static int fetcher_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    assert_int_equal(mesh_match(snapshot, "~u", (uint64_t *)state), MESH_OK);
    if (scene.on_restore != NULL)
        scene.on_restore(self);
    if (scene.counts_restores) {
        *(uint64_t *)state += 100;
        scene.has_restored = true;
        assert_int_equal(mesh_publishf(mesh_process_node(self), mesh_str("restores"), "~u", *(uint64_t *)state),
                         MESH_OK);
    }
    const int rc = fetcher_init(self, state, snapshot);
    return scene.fails_to_restore ? MESH_EINVAL : rc;
}

static void fetcher_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state, (void)reason;
    assert_int_equal(mesh_fetch(self, "late", &scene.request, NULL), mesh_is_reloading(self) ? MESH_OK : MESH_ECONTEXT);
}

static const mesh_module fetcher_module = {.size = sizeof fetcher_module,
                                           .name = "Plain",
                                           .state_size = sizeof(uint64_t),
                                           .init = fetcher_init,
                                           .handle_call = fetcher_call,
                                           .handle_cast = fetcher_cast,
                                           .handle_info = fetcher_info,
                                           .snapshot = snapshot_uint64,
                                           .restore = fetcher_restore,
                                           .terminate = fetcher_terminate,
                                           .reminder_attempts = 3};

/* ---- The scene ---- */

static void add_services(mesh_node *node)
{
    const mesh_service_options api = {
        .size = sizeof api, .url = "https://api.test/v1", .bearer = "key", .max_transfers = scene.max_transfers};
    const mesh_service_options other = {.size = sizeof other, .url = "http://other.test"};
    assert_int_equal(mesh_set_secret(node, "key", mesh_str(SECRET), NULL), MESH_OK);
    assert_int_equal(mesh_add_service(node, "other", &other, NULL), MESH_OK);
    if (!scene.lacks_service)
        assert_int_equal(mesh_add_service(node, "api", &api, NULL), MESH_OK);
}

mesh_node *scene_add_node(const char *name)
{
    mesh_module module = fetcher_module;
    mesh_node *node;
    scene.options.name = name;
    assert_int_equal(mesh_node_start(&scene.options, &node), MESH_OK);
    mesh_test_join(node);
    add_services(node);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    module.name = "Saved";
    module.durable = true;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "shop", 8);
    mesh_test_settle();
    return node;
}

void scene_begin(const char *module)
{
    scene = (struct scene){
        .module = module,
        .id = "ada",
        .options = {.size = sizeof scene.options, .store = &store, .log = logged_sink},
        .request = {.size = sizeof scene.request, .service = "api", .url = "/pay", .message = mesh_constant(":tag")}};
    written = taken = 0;
    memset(awaited, 0, sizeof awaited);
    logged_clear();
    mesh_test_begin(1);
    fake_init(&scene.database);
    front = fake_open(&scene.database, true);
    store = store_adapter_of(front);
    if (module != NULL)
        scene.node = scene_add_node("a@test");
}

void scene_end(void)
{
    scene.failures = 0;
    scene.refetches = scene.fetches_at_start = false;
    assert_int_equal(logged_count("*" SECRET "*"), 0);
    mesh_test_end();
    store_close(front, 0);
    fake_fini(&scene.database);
}

void scene_restart(void)
{
    mesh_test_crash(scene.node);
    scene.node = scene_add_node("a@test");
}

void scene_reload(void)
{
    mesh_module next = fetcher_module;
    next.name = scene.module;
    next.durable = strcmp(scene.module, "Saved") == 0;
    /* The new version must differ, since an equal definition would replace nothing. */
    next.terminate = NULL;
    assert_int_equal(mesh_replace_modules(scene.node, (const mesh_module *[]){&next}, 1, NULL), MESH_OK);
}

const char *ask(const char *command)
{
    return mesh_test_call(scene.node, "shop", scene.module, scene.id, command);
}

const char *heard(void)
{
    mesh_test_settle();
    assert_true(written - taken <= HEARD_MAX);
    return taken < written ? messages[taken++ % HEARD_MAX] : "";
}

mesh_test_fetch *await_request(uint64_t ms)
{
    mesh_test_fetch *request = mesh_test_next_fetch();
    for (uint64_t waited = 0; request == NULL && waited < ms; waited += 10) {
        mesh_test_advance(10);
        request = mesh_test_next_fetch();
    }
    assert_non_null(request);
    return request;
}

void respond(mesh_test_fetch *request, unsigned status, const char *body)
{
    mesh_test_respond(request, status, NULL, mesh_str(body));
}

const char *header_of(const mesh_test_fetch *request, const char *name)
{
    static char text[128];
    const mesh_bytes value = web_find_header(request->headers, name);
    snprintf(text, sizeof text, "%.*s", (int)value.len, value.data != NULL ? (const char *)value.data : "");
    return text;
}

uint32_t stored_rows(enum store_part part)
{
    mesh_test_settle();
    return fake_count_due(&scene.database, part, INT64_MAX - 1);
}

mesh_stats scene_stats(void)
{
    return stats_of(scene.node);
}
