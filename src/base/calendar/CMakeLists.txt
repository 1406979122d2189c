mesh_sources(
    cron.c
    tzif.c
    zone_links.c
    zones.c)
