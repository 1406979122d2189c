mesh_sources(
    fibers.c
    servers.c
    throttle.c
    wires.c
    world.c)
