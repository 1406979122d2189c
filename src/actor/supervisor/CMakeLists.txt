mesh_sources(
    supervise.c
    supervisor.c
    supervisor_start.c)
