mesh_sources(
    servers.c
    strict.c
    wires.c
    world.c)
