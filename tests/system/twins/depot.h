/* The interface of the Depot, which depot.c and depot.cpp both implement. BREAKING selects a later version in C that
 * cannot read all of their data. */
#ifndef TESTS_SYSTEM_TWINS_DEPOT_H
#define TESTS_SYSTEM_TWINS_DEPOT_H

#include <mesh/actor.h>

struct place {
    const char *city;
    int16_t floor;
};
MESH_FIELDS(place, city, floor, (MESH_DEFAULT, floor, 1));

struct item {
    const char *sku;
#ifdef BREAKING
    int8_t qty;
#else
    int32_t qty;
#endif
};
MESH_FIELDS(item, sku, qty, (MESH_DEFAULT, qty, 1));
MESH_LIST(items, struct item);
MESH_LIST(numbers, int32_t);

/* A struct with the field types that the depot's state lacks. */
struct parcel {
    mesh_bytes label;
    bool is_fragile;
    double weight;
    uint64_t serial;
    uint8_t size[3];
    struct place route[2];
    struct items contents;
};
MESH_FIELDS(parcel, label, is_fragile, weight, serial, size, (struct place, route), (struct items, contents));

struct depot {
    const char *visitor;
    struct place place;
    struct items items;
    int32_t shelves[3];
    uint32_t arrivals;
};
#ifdef BREAKING
MESH_FIELDS(depot, visitor, (struct place, place), (struct items, items), shelves, arrivals);
#else
MESH_FIELDS(depot, visitor, (struct place, place), (struct items, items), shelves, arrivals,
            (MESH_RENAMED, "received"));
#endif

// clang-format off
MESH_METHODS(depot, "Depot",
             (const char *, language, (void), const),
             (struct depot, look, (void), const),
             (struct parcel, echo, (struct parcel), const),
             (struct numbers, reverse, (struct numbers), const),
             (uint64_t, add, (struct item)),
             (void, move, (struct place)),
             (int32_t, stack, (uint8_t, int32_t)),
             (void, burn, (mesh_process *)),
             (void, receive, (struct item)),
             (void, ship, (mesh_process *, mesh_bytes, struct item)),
             (void, expect, (mesh_process *, uint32_t, struct item)),
             (struct place, join, (mesh_client)),
             (void, left, (mesh_process *, mesh_client)),
             (void, say, (mesh_process *, mesh_client, mesh_bytes)),
             (int32_t, restack, (mesh_client, uint8_t, int32_t)),
             (uint64_t, order, (mesh_process *, mesh_requester, struct item)),
             (int64_t, sum, (mesh_requester, struct numbers), const));
// clang-format on

#endif
