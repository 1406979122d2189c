mesh_sources(
    fetch.c
    owned.c
    report.c
    saved.c
    secret.c
    services.c
    transfer.c)
