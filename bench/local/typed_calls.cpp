// mesh_bench_typed VARIANT CALLS: makes calls from a task on one worker, for scripts/test/typed-cost.sh to count.
//
// The variants typed_int and hand_int send {:add, 1}; typed_item and hand_item send {:put, %{sku, qty, price}}. The
// hand-written ones use compiled patterns, which are the fastest untyped form, and do the same work.
#include <cstdio>
#include <cstdlib>

#include <mesh.hpp>

namespace
{

struct item {
    std::string sku;
    int qty = 0;
    double price = 0;
};
MESH_FIELDS(item, sku, qty, price);

struct typed {
    std::int64_t count = 0;
    item last;

    std::int64_t add(std::int64_t more)
    {
        return count += more;
    }
    std::int64_t put(item what)
    {
        last = std::move(what);
        return count += last.qty;
    }
};
MESH_METHODS(typed, add, put);
MESH_UNSAVED(typed, count, last);

struct hand : typed {
    mesh::reply handle_call(mesh::process &, mesh::term message)
    {
        std::int64_t more = 0;
        if (mesh_match(message, "{:add, ~i}", &more) == MESH_OK)
            return add(more);
        item what;
        mesh::bytes sku;
        mesh::check(mesh_match(message, "{:put, %{sku: ~b, qty: ~i, price: ~f}}", &sku, &what.qty, &what.price));
        what.sku = sku;
        return put(std::move(what));
    }
};

const item tea = {"tea", 1, 3.5};

std::int64_t typed_int(mesh::node_ref node, std::string_view id)
{
    return node.get<typed>("bench", id).call(&typed::add, 1);
}

std::int64_t typed_item(mesh::node_ref node, std::string_view id)
{
    return node.get<typed>("bench", id).call(&typed::put, tea);
}

std::int64_t hand_int(mesh::node_ref node, std::string_view id)
{
    mesh::value message;
    mesh::check(mesh_build(&message, "{:add, ~i}", 1));
    return node.call<std::int64_t>({"bench", "Plain", id}, message);
}

std::int64_t hand_item(mesh::node_ref node, std::string_view id)
{
    mesh::value message;
    mesh::check(
        mesh_build(&message, "{:put, %{sku: ~b, qty: ~i, price: ~f}}", mesh::bytes(tea.sku), tea.qty, tea.price));
    return node.call<std::int64_t>({"bench", "Plain", id}, message);
}

} // namespace

int main(int argc, char **argv)
try {
    const std::map<std::string_view, decltype(&typed_int)> variants = {
        {"typed_int", typed_int}, {"typed_item", typed_item}, {"hand_int", hand_int}, {"hand_item", hand_item}};
    if (argc != 3 || variants.count(argv[1]) == 0)
        throw std::invalid_argument("expected typed_int, typed_item, hand_int or hand_item, and a number of calls");
    mesh::node_options options;
    options.workers = 1;
    mesh::node node(options);
    node.add<typed>("Typed");
    node.add(mesh::module<hand>("Plain"));
    node.add_capability("bench");
    const auto run = [&node, call = variants.at(argv[1]), calls = std::atoll(argv[2])] {
        for (std::int64_t i = 1; i <= calls; i++)
            if (call(node, "apples") != i)
                throw std::logic_error("a call was not counted once");
    };
    node.spawn(run).get();
} catch (const std::exception &e) {
    std::fprintf(stderr, "mesh_bench_typed: %s\n", e.what());
    return 1;
}
