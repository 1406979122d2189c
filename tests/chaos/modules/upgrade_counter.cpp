// The typed C++ version of upgrade_counter.c.
#include <mesh.hpp>

struct counter {
    int total = 0;

    int add(int amount)
    {
        return total += amount;
    }
};
MESH_FIELDS(counter, total);
MESH_METHODS(counter, add);
MESH_ACTOR(counter, "Counter", mesh::awake, mesh::durable);
