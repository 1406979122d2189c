mesh_sources(
    secret.c
    services.c)
