/* A stand-in for the kernel's memory statistics: see memory_gauge.h. */
#include "simulated/kit/room/memory_gauge.h"

#include "base/util/minmax.h"
#include "node/assembly/node.h"

static uint64_t others_mib;

static struct os_room measure(struct runtime *rt)
{
    const uint64_t used_mib = min_u64(others_mib + runtime_live(rt), GAUGE_MIB);
    return (struct os_room){.capacity_bytes = GAUGE_MIB << 20, .bytes = (GAUGE_MIB - used_mib) << 20};
}

void gauge_set(mesh_node *node, uint64_t other_mib)
{
    others_mib = other_mib;
    node->runtime.pressure.measure = measure;
    node->runtime.pressure.due_ns = 0;
}
