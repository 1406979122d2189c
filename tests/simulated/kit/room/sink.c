/* A receiver and its senders: see sink.h. */
#include "simulated/kit/room/sink.h"

#include <string.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/logged.h"

struct sink sink;

static bool is_running;

/* ---- Senders ---- */

static uint32_t first_number_of(const struct sender *s)
{
    return (uint32_t)(s - sink.senders + 1) * SINK_STRIDE;
}

static int run_sender(mesh_node *node, void *arg)
{
    static const uint8_t zeros[100000];
    struct sender *s = arg;
    const mesh_bytes body = {zeros, s->bytes};
    int rc = MESH_OK;
    mesh_trace_set(s->trace);
    while (s->sent < s->count &&
           (rc = mesh_cast_waitf(node, &s->to, "{~u, ~b}", first_number_of(s) + s->sent, body)) == MESH_OK)
        s->sent++;
    mesh_trace_set(NULL);
    s->rc = rc;
    s->end_ms = mesh_test_now_ms();
    return MESH_OK;
}

struct sender *sender_add(mesh_node *node, const char *id, uint32_t count)
{
    assert_true(sink.sender_count < SINK_SENDERS);
    struct sender *s = &sink.senders[sink.sender_count++];
    *s = (struct sender){.node = node, .to = sink_at(id), .count = count, .rc = SINK_RUNNING};
    return s;
}

void sender_start(struct sender *s, enum sender_kind kind)
{
    const uint32_t index = (uint32_t)(s - sink.senders);
    const char capability[] = {mesh_node_name(s->node)[0], '\0'};
    const mesh_request to = {.capability = capability, .module = "Roomy", .id = {&index, sizeof index}};
    if (kind == THREAD) {
        (void)run_sender(s->node, s);
        return;
    }
    OK(kind == TASK ? mesh_spawn(s->node, run_sender, s, NULL) : mesh_castf(s->node, &to, "{:run, ~u}", index));
    mesh_test_settle();
}

/* ---- The modules ---- */

static void sleep_in_call(mesh_node *node, uint32_t ms)
{
    const char capability[] = {mesh_node_name(node)[0], '\0'};
    const mesh_request to = {.capability = capability, .module = "Mute", .id = {"m", 1}, .timeout_ms = ms};
    mesh_result result;
    (void)mesh_call(node, &to, &result);
    mesh_result_release(&result);
}

static void call(mesh_node *node, mesh_bytes id, mesh_term message)
{
    const char capability[] = {*(const char *)id.data, '\0'};
    const mesh_request to = {.capability = capability, .module = "Sink", .id = id, .payload = message};
    mesh_result result;
    sink.cycles += mesh_call(node, &to, &result) == MESH_ECYCLE;
    mesh_result_release(&result);
}

static int on_message(mesh_process *self, void *state, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    uint32_t n = 0;
    mesh_bytes bytes = {0};
    mesh_term term;
    mesh_trace trace;
    (void)state;
    if (mesh_match(message, ":crash") == MESH_OK)
        return mesh_crash(self, mesh_constant(":test"));
    if (mesh_match(message, ":stop") == MESH_OK)
        return mesh_stop(self, mesh_constant(":normal"));
    if (mesh_match(message, ":listen") == MESH_OK) {
        mesh_self(self, &sink.pid);
        return mesh_subscribe(self, mesh_str("topic"));
    }
    if (mesh_match(message, "{:run, ~u}", &n) == MESH_OK)
        return run_sender(node, &sink.senders[n]);
    if (mesh_match(message, "{:sleep, ~u}", &n) == MESH_OK) {
        sleep_in_call(node, n);
    } else if (mesh_match(message, "{:call, ~b, ~t}", &bytes, &term) == MESH_OK) {
        call(node, bytes, term);
    } else {
        assert_true(mesh_match(message, "{~u, ~b}", &n, &bytes) == MESH_OK ||
                    mesh_match(message, "~u", &n) == MESH_OK || mesh_match(message, "nil") == MESH_OK);
        assert_true(sink.count < SINK_RECORDS);
        sink.records[sink.count++] = n;
        sink.bytes = bytes.len;
        if (mesh_trace_get(&trace))
            sink.trace = trace;
        if (sink.delay_ms > 0)
            sleep_in_call(node, sink.delay_ms);
    }
    return MESH_OK;
}

static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = on_message(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int on_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)self, (void)state;
    (void)mesh_match(init_arg, "~u", &sink.init_arg);
    return MESH_OK;
}

/* ---- Nodes ---- */

int sink_end(void **state)
{
    (void)state;
    if (is_running)
        mesh_test_end();
    is_running = false;
    return 0;
}

void sink_begin(uint64_t seed, uint32_t max_mailbox)
{
    static const mesh_field fields[] = {{0}};
    (void)sink_end(NULL);
    logged_clear();
    mesh_test_begin(seed);
    is_running = true;
    sink = (struct sink){
        .module = {.size = sizeof sink.module,
                   .name = "Sink",
                   .init = on_init,
                   .handle_call = on_call,
                   .handle_cast = on_message,
                   .handle_info = on_message,
                   .fields = fields,
                   .max_mailbox = max_mailbox},
        .options = {.size = sizeof sink.options, .log = logged_sink, .store = mesh_test_store(), .reloadable = true}};
}

void sink_serve(mesh_node *node, const char *capability)
{
    serve_shards(node, capability, 1);
}

mesh_node *sink_node(const char *name, const char *capability)
{
    const mesh_module roomy = {
        .size = sizeof roomy, .name = "Roomy", .handle_call = on_call, .handle_cast = on_message};
    const mesh_module mute = {.size = sizeof mute, .name = "Mute", .handle_call = never_reply};
    mesh_node_options options = sink.options;
    options.name = name;
    mesh_node *node = new_joined_node(options);
    OK(mesh_register_module(node, &sink.module));
    OK(mesh_register_module(node, &roomy));
    OK(mesh_register_module(node, &mute));
    sink_serve(node, (const char[]){name[0], '\0'});
    if (capability != NULL)
        sink_serve(node, capability);
    mesh_test_advance(SINK_SETTLE_MS);
    return node;
}

mesh_request sink_at(const char *id)
{
    static const char *const capabilities[] = {"a", "b", "c"};
    return (mesh_request){.capability = capabilities[id[0] - 'a'], .module = "Sink", .id = mesh_str(id)};
}

void sink_cast(mesh_node *node, const char *id, const char *message)
{
    mesh_request to = sink_at(id);
    mesh_buf buf;
    parse_new(&buf, message);
    to.payload = mesh_buf_term(&buf);
    OK(mesh_cast(node, &to));
    mesh_buf_fini(&buf);
}

void sink_fill(mesh_node *node, const char *id, uint32_t ms, uint32_t count)
{
    const mesh_request to = sink_at(id);
    OK(mesh_castf(node, &to, "{:sleep, ~u}", ms));
    mesh_test_settle();
    for (uint32_t n = 1; n <= count; n++)
        OK(mesh_castf(node, &to, "~u", n));
}

void sink_reload(mesh_node *node)
{
    sink.module.state_size += sizeof(uint64_t);
    OK(mesh_replace_modules(node, &(const mesh_module *){&sink.module}, 1, NULL));
}

/* ---- Checks ---- */

void sink_expect_senders(void)
{
    for (const struct sender *s = sink.senders; s < sink.senders + sink.sender_count; s++) {
        uint32_t next = first_number_of(s);
        assert_int_not_equal(s->rc, SINK_RUNNING);
        for (uint32_t i = 0; i < sink.count; i++)
            if (sink.records[i] / SINK_STRIDE == first_number_of(s) / SINK_STRIDE)
                assert_int_equal(sink.records[i], next++);
        assert_int_equal(next - first_number_of(s), s->sent);
    }
}

void sink_expect_numbers(uint32_t count)
{
    assert_in_range(sink.count, count, SINK_RECORDS);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(sink.records[i], i + 1);
}

uint64_t sink_discarded_casts(mesh_node *node)
{
    uint64_t count = 0;
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(node, i, &d) == MESH_OK; i++)
        count += strcmp(d.kind, "cast") == 0 ? d.count : 0;
    return count;
}
