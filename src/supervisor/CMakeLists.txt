mesh_sources(
    plan.c
    supervise.c
    supervisor.c
    supervisor_children.c
    supervisor_start.c)
