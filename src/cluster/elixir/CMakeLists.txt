mesh_sources(
    calls.c
    checkup.c
    peers.c
    read.c)
