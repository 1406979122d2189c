mesh_sources(
    backoff.c
    context.c
    handle_table.c
    pids.c
    region.c
    runq.c
    stack.c
    table.c
    wheel.c)
target_sources(mesh_objects PRIVATE slab.c) # outside the unity build, like base/alloc.c
