/* The receiver and the senders in typed C. */
#include <string.h>

#include <mesh/actor.h>

#include "support/item.h"
#include "width.h"

#define MODULE "SinkC"

struct sink {
    int64_t count;
    mesh_bytes last;
};
MESH_FIELDS(sink, count, last);
MESH_METHODS(sink, MODULE, (int64_t, integer, (int64_t)), (int64_t, item, (struct item)), (int64_t, text, (mesh_bytes)),
             (int64_t, count, (void), const));

static int sink_note(struct sink *s, mesh_bytes kept, int64_t *count)
{
    if (width_keeps_payload)
        s->last = kept;
    *count = ++s->count;
    return MESH_OK;
}

int sink_integer(struct sink *s, int64_t value, int64_t *count)
{
    WIDTH_NEED(value == WIDTH_TIMESTAMP);
    return sink_note(s, mesh_str(""), count);
}

int sink_item(struct sink *s, struct item item, int64_t *count)
{
    WIDTH_NEED(strcmp(item.sku, ITEM_SKU) == 0 && item.qty == ITEM_QTY && item.cents == ITEM_CENTS);
    return sink_note(s, mesh_str(item.sku), count);
}

int sink_text(struct sink *s, mesh_bytes text, int64_t *count)
{
    width_check_text(text);
    return sink_note(s, text, count);
}

int sink_count(const struct sink *s, int64_t *count)
{
    *count = s->count;
    return MESH_OK;
}

static int sink_start(mesh_process *self, struct sink *s, mesh_term init_arg)
{
    mesh_pid pid;
    (void)s, (void)init_arg;
    mesh_self(self, &pid);
    WIDTH_MUST(mesh_register_name(mesh_process_node(self), MODULE, &pid));
    return mesh_subscribe(self, mesh_str(MODULE));
}

MESH_ACTOR(sink, .init = sink_start);

static int64_t take_count(mesh_result *reply)
{
    int64_t count = 0;
    WIDTH_MUST(mesh_match(reply->value, "~i", &count));
    mesh_result_release(reply);
    return count;
}

/* Defines send_METHOD, which invokes that method through an interface. */
#define DEFINE_SEND(method, Argument)                                                                                  \
    static int64_t send_##method(const struct width_target *to, enum width_interface interface, Argument argument)     \
    {                                                                                                                  \
        const mesh_request by_id = {.capability = WIDTH_CAPABILITY, .id = mesh_str(WIDTH_ID)};                         \
        const bool named = interface == WIDTH_CALL_NAME || interface == WIDTH_CAST_NAME;                               \
        const mesh_server *server = named ? &to->by_name : &to->by_pid;                                                \
        mesh_result reply;                                                                                             \
        int64_t count = 0;                                                                                             \
        switch (interface) {                                                                                           \
        case WIDTH_CALL_ID:                                                                                            \
            WIDTH_MUST(mesh_invoke(to->node, &by_id, NULL, method, argument, &count));                                 \
            return count;                                                                                              \
        case WIDTH_CALL_PID:                                                                                           \
        case WIDTH_CALL_NAME:                                                                                          \
            WIDTH_MUST(mesh_gen_callf(to->node, server, 0, &reply, mesh_message(method, argument)));                   \
            return take_count(&reply);                                                                                 \
        case WIDTH_CAST_ID:                                                                                            \
            WIDTH_MUST(mesh_castf(to->node, &by_id, mesh_message(method, argument)));                                  \
            return 0;                                                                                                  \
        case WIDTH_CAST_PID:                                                                                           \
        case WIDTH_CAST_NAME:                                                                                          \
            WIDTH_MUST(mesh_gen_castf(to->node, server, mesh_message(method, argument)));                              \
            return 0;                                                                                                  \
        case WIDTH_SEND:                                                                                               \
            WIDTH_MUST(mesh_sendf(to->node, &to->pid, mesh_message(method, argument)));                                \
            return 0;                                                                                                  \
        case WIDTH_TIMER:                                                                                              \
            WIDTH_MUST(mesh_send_afterf(to->node, 0, &to->pid, NULL, mesh_message(method, argument)));                 \
            return 0;                                                                                                  \
        default:                                                                                                       \
            WIDTH_MUST(mesh_publishf(to->node, mesh_str(MODULE), mesh_message(method, argument)));                     \
            return 0;                                                                                                  \
        }                                                                                                              \
    }

DEFINE_SEND(sink_integer, int64_t)
DEFINE_SEND(sink_item, struct item)
DEFINE_SEND(sink_text, mesh_bytes)

static int64_t send_payload(const struct width_target *to, enum width_interface interface, enum width_payload payload)
{
    if (payload == WIDTH_INTEGER)
        return send_sink_integer(to, interface, WIDTH_TIMESTAMP);
    if (payload == WIDTH_STRUCT)
        return send_sink_item(to, interface, (struct item){ITEM_SKU, ITEM_QTY, ITEM_CENTS});
    return send_sink_text(to, interface, width_bytes(payload));
}

static void register_sink(mesh_node *node)
{
    WIDTH_MUST(mesh_register_module(node, &sink_module));
}

const struct width_language width_c = {"c", MODULE, register_sink, send_payload};
