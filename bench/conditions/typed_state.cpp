// typed_state STORE STEPS: makes durable steps that change one field of a typed state of 100 KB, and prints the size of
// that state as JSON. The benchmark of this name (instructions.c) runs it under callgrind.
#include <cstdio>
#include <cstdlib>

#include <mesh.hpp>

namespace
{

constexpr std::size_t state_bytes = 100000;

struct order_line {
    std::string sku, name;
    int qty = 0;
    double price = 0;
    std::int64_t added = 0;
    bool gift = false;
    std::vector<std::string> tags;
};
MESH_FIELDS(order_line, sku, name, qty, price, added, gift, tags);

std::size_t json_bytes(const order_line &line)
{
    return static_cast<std::size_t>(std::snprintf(
        nullptr, 0, R"({"sku":"%s","name":"%s","qty":%d,"price":%g,"added":%lld,"gift":%s,"tags":["%s","%s"]},)",
        line.sku.c_str(), line.name.c_str(), line.qty, line.price, static_cast<long long>(line.added),
        line.gift ? "true" : "false", line.tags[0].c_str(), line.tags[1].c_str()));
}

struct order {
    std::vector<order_line> lines;
    std::int64_t visits = 0;

    std::uint64_t fill()
    {
        std::size_t bytes = 0;
        for (int i = 0; bytes < state_bytes; i++) {
            const std::string sku = "T-" + std::to_string(100000 + i * 997),
                              name = "Black tea, box no. " + std::to_string(i);
            lines.push_back({sku, name, 1 + i % 9, 0.99 + i % 90, 1800000000000 + i, i % 2 == 0, {"food", "sale"}});
            bytes += json_bytes(lines.back());
        }
        return bytes;
    }
    std::int64_t visit()
    {
        return ++visits;
    }
};
MESH_FIELDS(order, lines, visits);
MESH_METHODS(order, fill, visit);

void make_steps(mesh_store *store, std::int64_t steps)
{
    mesh::node_options options;
    options.workers = 1;
    options.no_spin = true;
    options.store = store;
    mesh::node node(options);
    node.add<order>("Order", mesh::durable);
    node.add_capability("bench");
    const auto process = node.get<order>("bench", "only");
    std::printf("bytes: %llu\n", static_cast<unsigned long long>(process.call(&order::fill)));
    for (std::int64_t i = 1; i <= steps; i++)
        if (process.call(&order::visit) != i)
            throw std::logic_error("a step was not counted once");
}

} // namespace

int main(int argc, char **argv)
try {
    if (argc != 3)
        throw std::invalid_argument("expected a new store and a number of steps");
    mesh_store *store = nullptr;
    mesh::check(mesh_store_open(argv[1], &store, nullptr));
    make_steps(store, std::atoll(argv[2]));
    mesh::check(mesh_store_close(store));
} catch (const std::exception &e) {
    std::fprintf(stderr, "typed_state: %s\n", e.what());
    return 1;
}
