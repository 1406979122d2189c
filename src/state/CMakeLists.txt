mesh_sources(
    awake.c
    kept.c
    process_meet.c
    process_state.c
    snapshots.c
    snapshots_shard.c)
