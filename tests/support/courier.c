/* Test modules that forward traced messages (see courier.h). Also built as a shared object for `mesh run`. */
#include "support/courier.h"

#include <stdio.h>
#include <string.h>

struct poll_callback {
    mesh_node *node;
    char capability[32], module[32], id[32];
    mesh_request request;
};

static bool is(mesh_bytes bytes, const char *text)
{
    return bytes.len == strlen(text) && memcmp(bytes.data, text, bytes.len) == 0;
}

static const char *copy(char to[32], mesh_bytes bytes)
{
    snprintf(to, 32, "%.*s", (int)bytes.len, (const char *)bytes.data);
    return to;
}

static int cast_in_task(mesh_node *node, void *arg)
{
    return mesh_cast(node, &((struct poll_callback *)arg)->request);
}

static void cast_in_thread(void *arg)
{
    struct poll_callback *e = arg;
    (void)mesh_cast(e->node, &e->request);
}

static int pass_on(mesh_process *self, mesh_bytes how, struct poll_callback *e)
{
    const mesh_server server = {.name = e->id, .node = e->capability};
    mesh_result result; /* released automatically when the handler returns */
    mesh_task *task;
    if (is(how, "call"))
        return mesh_call(e->node, &e->request, &result);
    if (is(how, "post"))
        return mesh_post(self, &e->request);
    if (is(how, "gen_call"))
        return mesh_gen_call(e->node, &server, e->request.payload, 0, &result);
    if (is(how, "gen_cast"))
        return mesh_gen_cast(e->node, &server, e->request.payload);
    if (is(how, "blocking"))
        return mesh_blocking(e->node, cast_in_thread, e);
    if (is(how, "task"))
        return mesh_spawn(e->node, cast_in_task, e, &task) == MESH_OK ? mesh_await(task, 0, NULL) : MESH_ESUSPENDED;
    if (is(how, "untraced"))
        mesh_trace_set(NULL);
    return mesh_cast(e->node, &e->request);
}

static int take_name(mesh_process *self)
{
    char name[32];
    mesh_pid pid;
    mesh_self(self, &pid);
    return mesh_register_name(mesh_process_node(self), copy(name, mesh_id(self)), &pid);
}

static int courier_cast(mesh_process *self, void *state, mesh_term message)
{
    struct poll_callback e = {.node = mesh_process_node(self), .request.timeout_ms = 100000};
    mesh_bytes how, capability, module, id;
    (void)state;
    if (mesh_match(message, ":crash") == MESH_OK)
        return mesh_crash(self, message);
    if (mesh_match(message, ":register") == MESH_OK)
        return take_name(self);
    if (mesh_match(message, ":log") == MESH_OK)
        return mesh_log(e.node, MESH_LOG_INFO, "a parcel came",
                        &(mesh_log_field){"at", MESH_LOG_BYTES, mesh_id(self), 0}, 1);
    if (mesh_match(message, "[~a, ~b, ~b, ~b, ~t]", &how, &capability, &module, &id, &e.request.payload) != MESH_OK)
        return MESH_OK;
    e.request.capability = copy(e.capability, capability);
    e.request.module = copy(e.module, module);
    e.request.id = mesh_str(copy(e.id, id));
    return pass_on(self, how, &e);
}

static int courier_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char text[MESH_TRACE_TEXT_SIZE] = "";
    mesh_trace trace;
    const int rc = courier_cast(self, state, message);
    if (mesh_trace_get(&trace))
        (void)mesh_trace_format(&trace, text);
    return rc == MESH_OK ? mesh_replyf(from, "~b", mesh_str(text)) : rc;
}

static int courier_begin(mesh_process *self, void *state, mesh_term arg)
{
    (void)state;
    (void)arg;
    return is(mesh_id(self), "unwilling") ? MESH_EDENIED : MESH_OK;
}

static int keeper_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    (void)state;
    return mesh_build(out, "nil");
}

const mesh_module courier_module = {.size = sizeof courier_module,
                                    .name = "Courier",
                                    .init = courier_begin,
                                    .handle_call = courier_call,
                                    .handle_cast = courier_cast};

const mesh_module keeper_module = {.size = sizeof keeper_module,
                                   .name = "Keeper",
                                   .handle_call = courier_call,
                                   .handle_cast = courier_cast,
                                   .snapshot = keeper_snapshot,
                                   .restore = courier_begin,
                                   .durable = true};

MESH_PLUGIN(&courier_module, &keeper_module);
