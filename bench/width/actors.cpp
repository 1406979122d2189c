// The receiver and the senders in C++.
#include <mesh.hpp>

#include "support/item.h"
#include "width.h"

namespace
{

constexpr const char *module_name = "SinkCpp";

using line = bench::item;

struct sink {
    std::int64_t counted = 0;
    std::string last;

    void init(mesh::process &self)
    {
        const mesh_pid pid = self.pid();
        WIDTH_MUST(mesh_register_name(mesh_node_here(), module_name, &pid));
        self.subscribe(module_name);
    }
    std::int64_t integer(std::int64_t value)
    {
        WIDTH_NEED(value == WIDTH_TIMESTAMP);
        return note("");
    }
    std::int64_t item(const line &what)
    {
        WIDTH_NEED(what.sku == ITEM_SKU && what.qty == ITEM_QTY && what.cents == ITEM_CENTS);
        return note(what.sku);
    }
    std::int64_t text(const std::string &what)
    {
        width_check_text({what.data(), what.size()});
        return note(what);
    }
    std::int64_t count() const
    {
        return counted;
    }
    std::int64_t note(std::string_view kept)
    {
        if (width_keeps_payload)
            last = kept;
        return ++counted;
    }
};
MESH_FIELDS(sink, counted, last);
MESH_METHODS(sink, integer, item, text, count);

template <class Method, class Argument>
std::int64_t send(const width_target &to, width_interface interface, Method method, const Argument &argument)
{
    const mesh::node_ref node = to.node;
    const mesh_server &server = interface == WIDTH_CALL_NAME || interface == WIDTH_CAST_NAME ? to.by_name : to.by_pid;
    switch (interface) {
    case WIDTH_CALL_ID:
        return node.get<sink>(WIDTH_CAPABILITY, WIDTH_ID).call(method, argument);
    case WIDTH_CALL_PID:
    case WIDTH_CALL_NAME:
        return node.call<std::int64_t>(server, mesh::message_for(method, argument));
    case WIDTH_CAST_ID:
        node.get<sink>(WIDTH_CAPABILITY, WIDTH_ID).cast(method, argument);
        return 0;
    case WIDTH_CAST_PID:
    case WIDTH_CAST_NAME:
        mesh::check(node.try_cast(server, mesh::message_for(method, argument)));
        return 0;
    case WIDTH_SEND:
        node.send(to.pid, mesh::message_for(method, argument));
        return 0;
    case WIDTH_TIMER:
        node.send_after(std::chrono::milliseconds(0), to.pid, mesh::message_for(method, argument));
        return 0;
    default:
        node.publish(module_name, mesh::message_for(method, argument));
        return 0;
    }
}

std::int64_t send_payload(const width_target *to, width_interface interface, width_payload payload)
try {
    static const line tea = {ITEM_SKU, ITEM_QTY, ITEM_CENTS};
    static const std::string small(width_bytes(WIDTH_1KB).len, WIDTH_LETTER), large(WIDTH_MAX_BYTES, WIDTH_LETTER);
    if (payload == WIDTH_INTEGER)
        return send(*to, interface, &sink::integer, std::int64_t{WIDTH_TIMESTAMP});
    if (payload == WIDTH_STRUCT)
        return send(*to, interface, &sink::item, tea);
    return send(*to, interface, &sink::text, payload == WIDTH_1KB ? small : large);
} catch (const std::exception &error) {
    width_fail(error.what(), __FILE__, __LINE__);
}

void register_sink(mesh_node *node)
{
    mesh::node_ref(node).add<sink>(module_name);
}

} // namespace

const width_language width_cpp = {"cpp", module_name, register_sink, send_payload};
