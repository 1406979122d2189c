mesh_sources(
    spec.c
    supervise.c
    supervisor.c
    supervisor_start.c)
