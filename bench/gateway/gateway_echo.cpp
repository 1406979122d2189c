// The module of json_echo: a typed method that returns its order lines, to an HTTP caller or a client.
#include <mesh.hpp>

struct item {
    std::string sku, name;
    int qty = 0;
    double price = 0;
    std::int64_t added = 0;
    bool gift = false;
    std::vector<std::string> tags;
};
MESH_FIELDS(item, sku, name, qty, price, added, gift, tags);

struct echo {
    void join(const mesh::client &) const
    {
    }
    std::vector<item> items(std::vector<item> given) const
    {
        return given;
    }
    std::vector<item> pushed(const mesh::client &, std::vector<item> given) const
    {
        return given;
    }
};
MESH_METHODS(echo, join, items, pushed);
MESH_ACTOR(echo, "Echo");
