mesh_sources(
    fibers.c
    servers.c
    wires.c
    world.c)
