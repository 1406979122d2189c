mesh_sources(
    export.c
    fingerprints.c
    import.c
    import_saves.c
    records.c
    records_kinds.c
    serving.c)
