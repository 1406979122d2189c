/* The C side of cpp_frames_test.cpp: an actor whose method has the types of a C++ one, to which it passes each call. */
#include <mesh/actor.h>

struct item {
    const char *sku;
    int32_t qty;
    double price;
};
MESH_FIELDS(item, sku, qty, price);
MESH_LIST(item_list, struct item);
MESH_LIST(sample_list, double);

struct order {
    int64_t id;
    bool is_paid;
    float weight_in_kilograms;
    uint8_t rank;
    struct item_list items;
    struct sample_list samples;
    int32_t grid[2][3];
    int16_t cube[2][1][2];
    char names[2][6];
    char codes[2][3];
};
MESH_FIELDS(order, id, is_paid, weight_in_kilograms, rank, (struct item_list, items), (struct sample_list, samples),
            grid, cube, names, codes);

struct relay {
    int calls;
};
MESH_FIELDS(relay, calls);
MESH_METHODS(relay, "Relay", (struct order, echo, (mesh_process *, struct order)));
MESH_METHODS(mirror, "Mirror", (struct order, echo, (struct order)));

int relay_echo(struct relay *relay, mesh_process *self, struct order given, struct order *out)
{
    const mesh_request to = {.capability = "c", .id = mesh_id(self)};
    relay->calls++;
    return mesh_invoke(mesh_process_node(self), &to, NULL, mirror_echo, given, out);
}

MESH_ACTOR(relay);
