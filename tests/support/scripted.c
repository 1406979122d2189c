/* The scripted module and its fixture: see scripted.h. Everything runs in the test's thread. */
#include "support/scripted.h"

#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "support/check.h"
#include "support/fixtures/setup.h"

enum { SCRIPTED_NAME_SIZE = 64, SCRIPTED_UNKNOWN = -1 /* the action belongs to another group */ };

struct scripted scripted;

/* ---- Actions ---- */

static const char *scripted_text(mesh_bytes bytes, char text[SCRIPTED_NAME_SIZE])
{
    assert_true(bytes.len < SCRIPTED_NAME_SIZE);
    snprintf(text, SCRIPTED_NAME_SIZE, "%.*s", (int)bytes.len, (const char *)bytes.data);
    return text;
}

static int scripted_act_on_process(const struct scripted_frame *frame, mesh_term action)
{
    mesh_process *self = frame->self;
    uint32_t n;
    if (mesh_match(action, ":stop") == MESH_OK)
        return mesh_stop(self, (mesh_term){0});
    if (mesh_match(action, ":forget") == MESH_OK)
        return mesh_forget(self);
    if (mesh_match(action, ":checkpoint") == MESH_OK)
        return mesh_checkpoint(self);
    if (mesh_match(action, ":read_only") == MESH_OK)
        return mesh_read_only(self);
    if (mesh_match(action, ":crash") == MESH_OK)
        return mesh_crash(self, action);
    if (mesh_match(action, "{:retry_after, ~i}", &n) == MESH_OK)
        return mesh_retry_after(self, n);
    if (mesh_match(action, "{:add, ~i}", &n) == MESH_OK)
        frame->state->count += n;
    else if (mesh_match(action, ":grow") == MESH_OK)
        frame->state->is_large = true;
    else if (mesh_match(action, ":defer") == MESH_OK)
        frame->state->defers = true;
    else
        return SCRIPTED_UNKNOWN;
    return MESH_OK;
}

static int scripted_fetch(mesh_process *self, const char *name, mesh_term script)
{
    char url[SCRIPTED_NAME_SIZE + 1];
    snprintf(url, sizeof url, "/%s", name);
    const mesh_fetch_request request = {.size = sizeof request, .service = "api", .url = url, .message = script};
    return mesh_fetch(self, name, &request, NULL);
}

static int scripted_act_on_rows(mesh_process *self, mesh_term action)
{
    char text[SCRIPTED_NAME_SIZE];
    mesh_result row;
    mesh_bytes name;
    mesh_term script;
    uint32_t ms;
    if (mesh_match(action, "{:put, ~b}", &name) == MESH_OK)
        return mesh_table_put(self, "t", name, (mesh_term){0});
    if (mesh_match(action, "{:get, ~b}", &name) == MESH_OK)
        return mesh_table_get(self, "t", name, &row);
    if (mesh_match(action, "{:delete, ~b}", &name) == MESH_OK)
        return mesh_table_delete(self, "t", name);
    if (mesh_match(action, "{:tag, ~b}", &name) == MESH_OK)
        return mesh_tag(self, scripted_text(name, text), name);
    if (mesh_match(action, "{:untag, ~b}", &name) == MESH_OK)
        return mesh_untag(self, scripted_text(name, text));
    if (mesh_match(action, "{:remind, ~b, ~i, ~t}", &name, &ms, &script) == MESH_OK)
        return mesh_remind(self, scripted_text(name, text), mesh_now_ms() + ms, 0, script);
    if (mesh_match(action, "{:cancel_reminder, ~b}", &name) == MESH_OK)
        return mesh_cancel_reminder(self, scripted_text(name, text));
    if (mesh_match(action, "{:fetch, ~b, ~t}", &name, &script) == MESH_OK)
        return scripted_fetch(self, scripted_text(name, text), script);
    if (mesh_match(action, "{:cancel_fetch, ~b}", &name) == MESH_OK)
        return mesh_cancel_fetch(self, scripted_text(name, text));
    return SCRIPTED_UNKNOWN;
}

static int scripted_act_on_messages(mesh_process *self, mesh_term action)
{
    mesh_node *node = mesh_process_node(self);
    char text[SCRIPTED_NAME_SIZE];
    mesh_request to = {0};
    mesh_result result;
    mesh_bytes verb, name;
    mesh_pid pid;
    uint32_t ms;
    mesh_self(self, &pid);
    if (mesh_match(action, "{:after, ~i, ~t}", &ms, &to.payload) == MESH_OK)
        return mesh_send_after(node, ms, &pid, to.payload, NULL);
    if (mesh_match(action, "{:every, ~i, ~t}", &ms, &to.payload) == MESH_OK)
        return mesh_send_every(node, ms, &pid, to.payload, NULL);
    if (mesh_match(action, "{:broadcast, ~b}", &name) == MESH_OK)
        return mesh_broadcast(self, scripted_text(name, text), (mesh_term){0});
    if (mesh_match(action, "{:register, ~b}", &name) == MESH_OK)
        return mesh_register_name(node, scripted_text(name, text), &pid);
    if (mesh_match(action, "{~a, {~b, ~b}, ~t}", &verb, &name, &to.id, &to.payload) != MESH_OK)
        return SCRIPTED_UNKNOWN;
    to.capability = to.module = scripted_text(name, text);
    if (bytes_equal_text(verb, "cast"))
        return mesh_cast(node, &to);
    if (bytes_equal_text(verb, "post"))
        return mesh_post(self, &to);
    return bytes_equal_text(verb, "call") ? mesh_call(node, &to, &result) : SCRIPTED_UNKNOWN;
}

static int scripted_act(const struct scripted_frame *frame, mesh_term action)
{
    int rc = scripted_act_on_process(frame, action);
    if (rc == SCRIPTED_UNKNOWN)
        rc = scripted_act_on_rows(frame->self, action);
    if (rc == SCRIPTED_UNKNOWN)
        rc = scripted_act_on_messages(frame->self, action);
    if (rc == SCRIPTED_UNKNOWN)
        return MESH_OK;
    return scripted.on_result != NULL ? scripted.on_result(frame, action, rc) : rc;
}

static int scripted_run_term(const struct scripted_frame *frame, mesh_term script)
{
    mesh_reader reader = mesh_reader_of(script);
    uint32_t count;
    if (mesh_read_list(&reader, &count) != MESH_OK)
        return scripted_act(frame, script);
    int rc = MESH_OK;
    for (mesh_term action; rc == MESH_OK && count > 0 && mesh_read_term(&reader, &action) == MESH_OK; count--)
        rc = scripted_act(frame, action);
    return rc;
}

int scripted_run(const struct scripted_frame *frame, const char *script)
{
    LOCAL_BUF(parsed);
    assert_int_equal(mesh_parse(script, strlen(script), &parsed, NULL), MESH_OK);
    return scripted_run_term(frame, mesh_buf_term(&parsed));
}

/* ---- Callbacks ---- */

static int scripted_enter(mesh_process *self, void *state, enum scripted_callback callback, mesh_term argument)
{
    const struct scripted_frame frame = {self, state, callback, argument};
    const int rc = scripted.hook != NULL ? scripted.hook(&frame) : MESH_OK;
    scripted.states += rc == MESH_OK && (callback == SCRIPTED_INIT || callback == SCRIPTED_RESTORE);
    return rc == MESH_OK && callback == SCRIPTED_HANDLER ? scripted_run_term(&frame, argument) : rc;
}

static int scripted_init(mesh_process *self, void *state, mesh_term argument)
{
    return scripted_enter(self, state, SCRIPTED_INIT, argument);
}

static int scripted_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    struct scripted_state *s = state;
    if (mesh_match(snapshot, "~i", &s->count) != MESH_OK)
        assert_int_equal(mesh_match(snapshot, "{~i, _}", &s->count), MESH_OK);
    return scripted_enter(self, state, SCRIPTED_RESTORE, snapshot);
}

int scripted_handle(mesh_process *self, void *state, mesh_term message)
{
    mesh_term script;
    if (mesh_match(message, "{:reminder, _, _, _, ~t}", &script) != MESH_OK &&
        mesh_match(message, "{:fetched, _, _, ~t}", &script) != MESH_OK &&
        mesh_match(message, "{:request, _, _, ~t}", &script) != MESH_OK &&
        mesh_match(message, "{:event, _, _, ~t}", &script) != MESH_OK &&
        mesh_match(message, "{:join, _, ~t}", &script) != MESH_OK)
        script = message;
    return scripted_enter(self, state, SCRIPTED_HANDLER, script);
}

static int scripted_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct scripted_state *s = state;
    const int rc = scripted_handle(self, state, message);
    const bool defers = s->defers;
    s->defers = false;
    if (defers)
        s->deferred = from;
    if (rc != MESH_OK || defers)
        return rc;
    if (mesh_match(message, "{:join, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, ~i}", s->count);
    return mesh_replyf(from, "~i", s->count);
}

static int scripted_conflict(mesh_process *self, void *state, mesh_term snapshot)
{
    return scripted_enter(self, state, SCRIPTED_CONFLICT, snapshot);
}

static int scripted_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    static const char zeros[SCRIPTED_MAX_STATE];
    const mesh_bytes padding = {zeros, sizeof zeros};
    struct scripted_state copy = *(const struct scripted_state *)state;
    const int64_t count = copy.count;
    const int rc = scripted_enter(self, &copy, SCRIPTED_SNAPSHOT, mesh_constant("nil"));
    if (rc != MESH_OK)
        return rc;
    return copy.is_large ? mesh_build(out, "{~i, ~b}", count, padding) : mesh_build(out, "~i", count);
}

static void scripted_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const struct scripted_state *s = state;
    (void)mesh_from_drop(s->deferred);
    scripted.states--;
    (void)scripted_enter(self, state, SCRIPTED_TERMINATE, reason);
}

mesh_module scripted_module(const char *name)
{
    return (mesh_module){.size = sizeof(mesh_module),
                         .name = name,
                         .on_purpose = "unsaved_cast", /* scripts use casts to show their output */
                         .state_size = sizeof(struct scripted_state),
                         .init = scripted_init,
                         .restore = scripted_restore,
                         .handle_call = scripted_handle_call,
                         .handle_cast = scripted_handle,
                         .handle_info = scripted_handle,
                         .conflict = scripted_conflict,
                         .snapshot = scripted_snapshot,
                         .terminate = scripted_terminate};
}

/* ---- The fixture ---- */

void scripted_begin(uint64_t seed, bool is_shared)
{
    mesh_test_begin(seed);
    scripted = (struct scripted){0};
    fake_init(&scripted.fake);
    scripted.store = store_adapter_of(fake_open(&scripted.fake, is_shared));
}

void scripted_end(void)
{
    store_close(scripted.fake.front, 0);
    mesh_test_end();
    fake_fini(&scripted.fake);
}

mesh_node *scripted_node(mesh_node_options options)
{
    const mesh_service_options api = {.size = sizeof api, .url = "http://api.test"};
    options.store = &scripted.store;
    options.max_state = SCRIPTED_MAX_STATE;
    mesh_node *node = new_node(options);
    assert_int_equal(mesh_add_service(node, "api", &api, NULL), MESH_OK);
    return node;
}

void scripted_serve(mesh_node *node, const mesh_module *module)
{
    assert_int_equal(mesh_register_module(node, module), MESH_OK);
    serve_shards(node, module->name, 1);
}

mesh_request scripted_at(const char *module, const char *id)
{
    return (mesh_request){.capability = module, .module = module, .id = mesh_str(id)};
}

const char *scripted_call(mesh_node *node, const char *module, const char *id, const char *script)
{
    return mesh_test_call(node, module, module, id, script);
}
