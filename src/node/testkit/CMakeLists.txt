mesh_sources(
    servers.c
    throttle.c
    wires.c
    world.c)
