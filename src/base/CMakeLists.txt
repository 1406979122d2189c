# One file a line.
mesh_sources(
    bins.c
    crowd.c
    clock.c
    error.c
    threads.c
    utf8.c
    wait.c
    cpus.c
    cycles.c
    descriptors.c
    histogram.c
    literals.c
    log.c
    log_json.c
    log_trace.c
    log_line.c
    log_tail.c
    quote.c
    random.c
    simulation.c
    siphash.c)
if(MESH_SANITIZE)
    mesh_sources(perturb.c)
endif()
# By itself: the tests that have memory refused put themselves before it (tests/unit/refuse.c). So is containers/slab.c.
target_sources(mesh_objects PRIVATE alloc.c)
