mesh_sources(
    busiest.c
    census.c
    waiting.c)
