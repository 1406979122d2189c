// A minimal Mesh program in C++: a counter process. The first call to its id starts it.
#include <exception>
#include <iostream>

#include <mesh.hpp>

struct counter {
    std::int64_t count = 0;

    std::int64_t increment(std::int64_t by)
    {
        return count += by;
    }
};
MESH_FIELDS(counter, count); // what is saved, for example when the process moves to another node
MESH_METHODS(counter, increment);

static void increment(mesh::node_ref node, const char *id, int by)
{
    const std::int64_t count = node.get<counter>("counters", id).call(&counter::increment, by);
    std::cout << id << ": " << count << '\n';
}

int main()
try {
    mesh::node node;
    node.add<counter>("Counter");
    node.add_capability("counters");
    increment(node, "apples", 1);
    increment(node, "pears", 10);
    increment(node, "apples", 2);
} catch (const std::exception &e) {
    std::cerr << "counter: " << e.what() << '\n';
    return 1;
}
