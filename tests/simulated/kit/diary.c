/* The Diary test module, whose processes append every message that they receive to a shared log. */
#include "simulated/kit/diary.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/scripted.h"

enum { DIARY_BYTES = 65536 };

static char diary[DIARY_BYTES];
static size_t written;

static void write_down(mesh_bytes id, const char *text)
{
    if (written == 0)
        diary[0] = '\0';
    int len = snprintf(diary + written, sizeof diary - written, "%s%.*s@%llu %s", written > 0 ? ", " : "", (int)id.len,
                       (const char *)id.data, (unsigned long long)mesh_test_now_ms(), text);
    assert_true(len > 0 && written + (size_t)len < sizeof diary);
    written += (size_t)len;
}

const char *read_diary(void)
{
    if (written == 0)
        diary[0] = '\0';
    written = 0;
    return diary;
}

void expect_diary(const char *text)
{
    assert_string_equal(read_diary(), text);
}

static void note_thread(void *arg)
{
    *(pthread_t *)arg = pthread_self();
}

static mesh_request request_to(mesh_bytes id, mesh_term term)
{
    return (mesh_request){.module = "Diary", .capability = "diary", .id = id, .payload = term};
}

static int tell_another(mesh_node *node, mesh_bytes id, mesh_term term)
{
    const mesh_request request = request_to(id, term);
    return mesh_cast(node, &request);
}

static int ask_another(mesh_process *self, mesh_bytes id, mesh_term term, uint32_t timeout_ms)
{
    mesh_request request = request_to(id, term);
    request.timeout_ms = timeout_ms;
    mesh_result result = {0};
    char text[128];
    int error = mesh_call(mesh_process_node(self), &request, &result);
    write_down(mesh_id(self), error ? mesh_error_name(error) : mesh_inspect_text(result.value, text, sizeof text));
    return MESH_OK;
}

static int watch(mesh_process *self, mesh_bytes id)
{
    const mesh_request request = request_to(id, (mesh_term){0});
    mesh_result result = {0};
    mesh_ref ref;
    int error = mesh_call(mesh_process_node(self), &request, &result);
    return error ? error : mesh_monitor(self, &result.pid, &ref);
}

static int act(mesh_process *self, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    mesh_bytes id;
    mesh_term term;
    uint32_t ms;
    if (mesh_match(message, "{:tell, ~b, ~t}", &id, &term) == MESH_OK)
        return tell_another(node, id, term);
    if (mesh_match(message, "{:ask, ~b, ~t}", &id, &term) == MESH_OK)
        return ask_another(self, id, term, 0);
    if (mesh_match(message, "{:ask, ~b, ~t, ~i}", &id, &term, &ms) == MESH_OK)
        return ask_another(self, id, term, ms);
    if (mesh_match(message, "{:await, ~b, ~t}", &id, &term) == MESH_OK)
        return ask_another(self, id, term, MESH_NEVER);
    if (mesh_match(message, "{:watch, ~b}", &id) == MESH_OK)
        return watch(self, id);
    if (mesh_match(message, ":block") == MESH_OK) {
        pthread_t thread = 0;
        int error = mesh_blocking(node, note_thread, &thread);
        assert_true(pthread_equal(thread, pthread_self()));
        return error;
    }
    return MESH_OK;
}

/* The state's count is the number of times that the process has started. */
static int on_callback(const struct scripted_frame *frame)
{
    char text[128] = "DOWN ";
    mesh_term reason;
    if (frame->callback == SCRIPTED_INIT)
        frame->state->count = 1;
    if (frame->callback == SCRIPTED_RESTORE)
        snprintf(text, sizeof text, "restored %d", (int)frame->state->count++);
    else if (frame->callback != SCRIPTED_HANDLER)
        return MESH_OK;
    else if (mesh_match(frame->argument, "{:DOWN, _, :process, _, ~t}", &reason) == MESH_OK)
        mesh_inspect_text(reason, text + 5, sizeof text - 5);
    else
        mesh_inspect_text(frame->argument, text, sizeof text);
    write_down(mesh_id(frame->self), text);
    return act(frame->self, frame->argument);
}

static int echo(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int error = scripted_handle(self, state, message);
    return error || mesh_match(message, ":silence") == MESH_OK ? error : mesh_reply(from, message);
}

void diary_register(mesh_node *node)
{
    mesh_module module = scripted_module("Diary");
    module.handle_call = echo;
    module.conflict = NULL;
    scripted.hook = on_callback;
    serve_module(node, &module, "diary");
}

mesh_node *diary_node(const mesh_node_options *options)
{
    mesh_node_options o = {.size = sizeof o};
    if (options != NULL)
        o = *options;
    o.log_level = MESH_LOG_ERROR; /* This hides crashes, which are logged as warnings. */
    mesh_node *node = new_node(o);
    diary_register(node);
    return node;
}

void tell(mesh_node *node, const char *id, const char *term)
{
    mesh_buf message;
    parse_new(&message, term);
    const mesh_request request = request_to(mesh_str(id), mesh_buf_term(&message));
    assert_int_equal(mesh_cast(node, &request), MESH_OK);
    mesh_buf_fini(&message);
}

static mesh_pid answerer;

const mesh_pid *answered_by(void)
{
    return &answerer;
}

void write_to(mesh_node *node, const mesh_pid *pid, const char *term)
{
    mesh_buf message;
    parse_new(&message, term);
    assert_int_equal(mesh_send(node, pid, mesh_buf_term(&message)), MESH_OK);
    mesh_buf_fini(&message);
}

const char *ask(mesh_node *node, const char *id, const char *term, uint32_t timeout_ms)
{
    static char text[128];
    mesh_result result = {0};
    mesh_buf message;
    parse_new(&message, term);
    mesh_request request = request_to(mesh_str(id), mesh_buf_term(&message));
    request.timeout_ms = timeout_ms;
    int error = mesh_call(node, &request, &result);
    mesh_buf_fini(&message);
    snprintf(text, sizeof text, "%s", mesh_error_name(error));
    if (error == MESH_OK)
        mesh_inspect_text(result.value, text, sizeof text);
    answerer = result.pid;
    mesh_result_release(&result);
    return text;
}

int diary_end(void **state)
{
    (void)state;
    mesh_test_end();
    read_diary();
    return 0;
}
