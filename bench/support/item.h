/* The struct of three members that the typed benchmarks send, in C or in C++, and a sample of it. */
#ifndef MESH_BENCH_ITEM_H
#define MESH_BENCH_ITEM_H

#define ITEM_SKU "green tea"
enum { ITEM_QTY = 2, ITEM_CENTS = 499 };

#ifdef __cplusplus
#include <mesh.hpp>

namespace bench
{

struct item {
    std::string sku;
    int qty = 0;
    std::int64_t cents = 0;
};
MESH_FIELDS(item, sku, qty, cents);

} // namespace bench
#else
#include <mesh/actor.h>

struct item {
    const char *sku;
    int qty;
    int64_t cents;
};
MESH_FIELDS(item, sku, qty, cents);
#endif

#endif
