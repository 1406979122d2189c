// A module whose build with SWAPPED would read the other build's state as the wrong alternative.
#include <mesh.hpp>

struct purse {
#ifdef SWAPPED
    std::variant<std::int32_t, std::int64_t> last;
#else
    std::variant<std::int64_t, std::int32_t> last;
#endif
    int paid = 0;

    int pay()
    {
        return ++paid;
    }
};
MESH_FIELDS(purse, last, paid);
MESH_METHODS(purse, pay);
MESH_ACTOR(purse, "Purse", mesh::durable);
