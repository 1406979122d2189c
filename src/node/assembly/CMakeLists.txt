mesh_sources(emergency.c health.c node.c stats_history.c vitals.c)
