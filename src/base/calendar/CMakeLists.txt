mesh_sources(
    cron.c
    tzif.c
    zones.c)
