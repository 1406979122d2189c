/* The module for the tests of endings: see subject.h. */
#include "subject.h"

#include "support/check.h"

#include "base/term/local_buf.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

struct subject subject;
static bool has_begun;

struct counter {
    int64_t count;
};

static mesh_request request_to(const char *capability, const char *module, const char *id)
{
    return (mesh_request){
        .capability = capability, .module = module, .id = mesh_str(id), .timeout_ms = SUBJECT_WAIT_MS};
}

static bool is_other(const mesh_process *self)
{
    return mesh_id(self).len == 5 && memcmp(mesh_id(self).data, "other", 5) == 0;
}

static int on_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)state, (void)snapshot;
    subject.starts += !is_other(self);
    return subject.on_start != NULL ? subject.on_start(self) : MESH_OK;
}

static int on_init(mesh_process *self, void *state, mesh_term argument)
{
    return subject.init_error != MESH_OK ? subject.init_error : on_restore(self, state, argument);
}

static void on_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)state;
    subject.ends += !is_other(self);
    if (!is_other(self))
        mesh_inspect_text(reason, subject.reason, sizeof subject.reason);
}

static int link_to_other(mesh_process *self, const char *capability)
{
    const mesh_request other = request_to(capability, "Subject", "other");
    mesh_result result;
    const int rc = mesh_callf(mesh_process_node(self), &other, &result, "{:add, 0}");
    return rc != MESH_OK ? rc : mesh_link(self, &result.pid);
}

static int on_cast(mesh_process *self, void *state, mesh_term message)
{
    struct counter *counter = state;
    mesh_node *node = mesh_process_node(self);
    const mesh_request gate = request_to("gate", "Gate", "gate"), other = request_to("c", "Subject", "other");
    const mesh_request far = request_to("d", "Subject", "other");
    mesh_result result;
    int64_t n;
    if (mesh_match(message, "{:add, ~i}", &n) == MESH_OK) {
        counter->count += n;
        return MESH_OK;
    }
    if (mesh_match(message, "{:wait, ~i}", &n) == MESH_OK) {
        assert_int_not_equal(mesh_callf(node, &gate, &result, ":wait"), MESH_OK);
        counter->count++;
        return n == -1 ? mesh_crashf(self, ":bug") : (int)n;
    }
    if (mesh_match(message, ":ask") == MESH_OK) {
        const int rc = mesh_callf(node, &other, &result, "{:add, 0}");
        counter->count += rc == MESH_OK;
        return rc;
    }
    if (mesh_match(message, ":wait_for_other") == MESH_OK)
        return mesh_callf(node, &far, &result, ":defer");
    if (mesh_match(message, "{:link, _}") == MESH_OK)
        return link_to_other(self, mesh_match(message, "{:link, :c}") == MESH_OK ? "c" : "d");
    if (mesh_match(message, "{:return, ~i}", &n) == MESH_OK)
        return (int)n;
    if (mesh_match(message, ":shut_down") == MESH_OK)
        return mesh_stopf(self, ":shutdown");
    return mesh_match(message, ":stop") == MESH_OK ? mesh_stop(self, (mesh_term){0}) : mesh_crashf(self, ":bug");
}

int subject_run(mesh_process *self, const char *message)
{
    LOCAL_BUF(term);
    assert_int_equal(mesh_parse(message, strlen(message), &term, NULL), MESH_OK);
    return on_cast(self, &(struct counter){0}, mesh_buf_term(&term));
}

static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_pid pid;
    mesh_self(self, &pid);
    if (mesh_match(message, ":pid") == MESH_OK)
        return mesh_replyf(from, "~p", &pid);
    if (mesh_match(message, ":defer") == MESH_OK)
        return MESH_OK;
    const int rc = on_cast(self, state, message);
    return rc != MESH_OK ? rc : mesh_replyf(from, "~i", ((struct counter *)state)->count);
}

void subject_begin(unsigned traits)
{
    subject_end(NULL);
    mesh_test_begin(1);
    has_begun = true;
    subject = (struct subject){.traits = traits, .store = traits & IN_MEMORY ? NULL : mesh_test_store()};
    logged_clear();
}

int subject_end(void **state)
{
    (void)state;
    if (has_begun)
        mesh_test_end();
    has_begun = false;
    return 0;
}

void subject_serve(mesh_node *node, const char *capability)
{
    serve_shards(node, capability, 1);
    mesh_test_advance(SUBJECT_SETTLE_MS);
}

mesh_node *subject_node(const char *name, bool serves)
{
    static const mesh_field fields[] = {MESH_FIELD(struct counter, count), {0}};
    const bool saves = (subject.traits & NO_SNAPSHOTS) == 0;
    const mesh_module gate = {.size = sizeof gate, .name = "Gate", .handle_call = never_reply};
    const mesh_module module = {.size = sizeof module,
                                .name = "Subject",
                                .fields = saves ? fields : NULL,
                                .state_size = saves ? 0 : sizeof(struct counter),
                                .durable = (subject.traits & DURABLE) != 0,
                                .awake = (subject.traits & AWAKE) != 0,
                                .init = on_init,
                                .restore = saves ? on_restore : NULL,
                                .terminate = on_terminate,
                                .handle_call = on_call,
                                .handle_cast = on_cast};
    mesh_node *node = new_node((mesh_node_options){
        .name = name, .store = subject.store, .log = logged_sink, .reloadable = (subject.traits & RELOADABLE) != 0});
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &gate), MESH_OK);
    if (subject.traits & MEMBER)
        mesh_test_join(node);
    if (serves)
        subject_serve(node, "c");
    return node;
}

const char *subject_call(mesh_node *node, const char *id, const char *message)
{
    return mesh_test_call(node, "c", "Subject", id, message);
}

static void send_to(mesh_node *node, const char *id, const char *message, int *error)
{
    LOCAL_BUF(payload);
    mesh_request request = request_to("c", "Subject", id);
    assert_int_equal(mesh_parse(message, strlen(message), &payload, NULL), MESH_OK);
    request.payload = mesh_buf_term(&payload);
    request.timeout_ms = MESH_NEVER;
    assert_int_equal(error != NULL ? mesh_call_async(node, &request, keep_error, error) : mesh_cast(node, &request),
                     MESH_OK);
}

void subject_cast(mesh_node *node, const char *id, const char *message)
{
    send_to(node, id, message, NULL);
}

void subject_call_later(mesh_node *node, const char *id, const char *message, int *error)
{
    *error = -1;
    send_to(node, id, message, error);
}

uint64_t subject_discards(mesh_node *node, const char *kind, const char *cause)
{
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(node, i, &d) == MESH_OK; i++)
        if (strcmp(d.kind, kind) == 0 && strcmp(d.cause, cause) == 0)
            return d.count;
    fail_msg("no discards of the kind %s have the cause %s", kind, cause);
    return 0;
}

uint64_t subject_stop(mesh_node *node)
{
    uint64_t lost;
    assert_int_equal(mesh_node_finish_stop(node, &lost), MESH_OK);
    return lost;
}
