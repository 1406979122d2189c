mesh_sources(
    busiest.c
    process_scan.c
    waiting.c)
