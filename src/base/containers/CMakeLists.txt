mesh_sources(
    arena.c
    backoff.c
    buffers.c
    context.c
    fair_queue.c
    handle_table.c
    pids.c
    region.c
    runq.c
    stack.c
    id_table.c
    wheel.c)
target_sources(mesh_objects PRIVATE slab.c) # outside the unity build, like base/util/alloc.c
