// The counted workloads in C++. They do the same as those of the same names in workloads.c.
#include <array>

#include <mesh.hpp>

#include "counts.h"
#include "support/item.h"

namespace
{

using bench::item;

struct total {
    int lines = 0;
    std::int64_t cents = 0;
};
MESH_FIELDS(total, lines, cents);

struct block {
    std::array<double, COUNTS_BLOCK> samples{};
};
MESH_FIELDS(block, samples);

const item tea = {ITEM_SKU, ITEM_QTY, ITEM_CENTS};

template <class T> mesh::actor<T> actor_of(std::size_t number)
{
    const std::string_view id(static_cast<const char *>(counts_ids[number].data), counts_ids[number].len);
    return mesh::node_ref(counts_node).get<T>("bench", id);
}

template <class T> mesh::actor<T> first_actor()
{
    return actor_of<T>(0).with_timeout(std::chrono::milliseconds(COUNTS_TIMEOUT_MS));
}

struct till {
    std::int64_t lines = 0, cents = 0;

    std::int64_t set(std::int64_t now)
    {
        return cents = now;
    }
    double halve(double value)
    {
        lines++;
        return value / 2;
    }
    total add(const item &what)
    {
        return {static_cast<int>(++lines), cents += what.qty * what.cents};
    }
    double last(const block &of)
    {
        lines++;
        return of.samples.back();
    }
    void pass(std::int64_t left)
    {
        lines++;
        if (left == 0)
            counts_wake();
        else
            actor_of<till>(static_cast<std::size_t>(left) % COUNTS_RING).cast(&till::pass, left - 1);
    }
};
MESH_FIELDS(till, lines, cents);
MESH_METHODS(till, set, halve, add, last, pass);
MESH_ACTOR(till, "Till");

std::int64_t cast()
{
    actor_of<till>(0).cast(&till::pass, COUNTS_HOPS - 1);
    counts_wait();
    return COUNTS_HOPS;
}

std::int64_t call_integer()
{
    const auto to = first_actor<till>();
    for (std::int64_t i = 0; i < COUNTS_REPEATS; i++)
        COUNTS_NEED(to.call(&till::set, counts_size + i) == counts_size + i);
    return COUNTS_REPEATS;
}

std::int64_t call_double()
{
    const auto to = first_actor<till>();
    for (int i = 0; i < COUNTS_REPEATS; i++)
        COUNTS_NEED(to.call(&till::halve, i + 0.1) == (i + 0.1) / 2);
    return COUNTS_REPEATS;
}

std::int64_t call_structs()
{
    static int lines;
    const auto to = first_actor<till>();
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        const total now = to.call(&till::add, tea);
        COUNTS_NEED(now.lines == ++lines && now.cents == lines * tea.cents * tea.qty);
    }
    return COUNTS_REPEATS;
}

std::int64_t call_block()
{
    const auto to = first_actor<till>();
    block sent;
    sent.samples.fill(0.1);
    for (int i = 0; i < COUNTS_REPEATS; i++) {
        const double last = to.call(&till::last, sent);
        COUNTS_NEED(last == sent.samples.back()++);
    }
    return COUNTS_REPEATS;
}

struct cart {
    std::vector<item> items;
    std::int64_t visits = 0;

    void fill(std::size_t lines)
    {
        items.assign(lines, tea);
    }
    std::size_t add(item what)
    {
        items.push_back(std::move(what));
        return items.size();
    }
    std::int64_t visit()
    {
        return ++visits;
    }
    std::size_t lines() const
    {
        return items.size();
    }
};
MESH_FIELDS(cart, items, visits);
MESH_METHODS(cart, fill, add, visit, lines);
MESH_ACTOR(cart, "Cart");

mesh::actor<cart> filled_cart()
{
    static bool filled;
    auto to = first_actor<cart>();
    if (!std::exchange(filled, true))
        to.call(&cart::fill, static_cast<std::size_t>(counts_size));
    return to;
}

std::int64_t call_const()
{
    const auto to = filled_cart();
    for (int i = 0; i < COUNTS_REPEATS; i++)
        COUNTS_NEED(to.call(&cart::lines) == static_cast<std::size_t>(counts_size));
    return COUNTS_REPEATS;
}

std::int64_t append()
{
    static auto lines = static_cast<std::size_t>(counts_size);
    const auto to = filled_cart();
    for (int i = 0; i < COUNTS_APPENDS; i++)
        COUNTS_NEED(to.call(&cart::add, tea) == ++lines);
    return COUNTS_APPENDS;
}

std::int64_t visit_list()
{
    static std::int64_t made;
    const auto to = filled_cart();
    for (int i = 0; i < COUNTS_LARGE_REPEATS; i++)
        COUNTS_NEED(to.call(&cart::visit) == ++made);
    return COUNTS_LARGE_REPEATS;
}

using items = std::vector<item>;

std::int64_t convert(items (*there_and_back)(const items &))
{
    static items order;
    for (auto i = static_cast<int>(order.size()); i < COUNTS_LIST; i++)
        order.push_back({tea.sku, 1 + i % 9, 99 + 50 * i});
    for (int i = 0; i < COUNTS_LARGE_REPEATS; i++) {
        const items back = there_and_back(order);
        COUNTS_NEED(back.size() == order.size() && back.back().cents == order.back().cents &&
                    back.back().sku == tea.sku);
    }
    return std::int64_t{COUNTS_LARGE_REPEATS} * COUNTS_LIST;
}

std::int64_t convert_term()
{
    return convert([](const items &order) { return mesh::term(mesh::value(order).view()).as<items>(); });
}

std::int64_t convert_json()
{
    return convert([](const items &order) { return mesh::from_json<items>(mesh::to_json(order)); });
}

} // namespace

const counts_workload counts_workloads[] = {
    {"cast", cast, COUNTS_LOCAL},
    {"integer", call_integer, COUNTS_LOCAL},
    {"double", call_double, COUNTS_LOCAL},
    {"structs", call_structs, COUNTS_LOCAL},
    {"block", call_block, COUNTS_LOCAL},
    {"const", call_const, COUNTS_LOCAL},
    {"append", append, COUNTS_LOCAL},
    {"term", convert_term, COUNTS_LOCAL},
    {"json", convert_json, COUNTS_LOCAL},
    {"durable_list", visit_list, COUNTS_DURABLE},
    {},
};

void counts_register(mesh_node *node)
{
    mesh::node_ref(node).add<till>();
    mesh::node_ref(node).add<cart>();
}
