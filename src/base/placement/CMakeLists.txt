mesh_sources(
    capped.c
    phash2.c
    ring.c)
