mesh_sources(
    servers.c
    wires.c
    world.c)
