# One file a line.
mesh_sources(
    address.c
    directory.c
    file.c
    file_commit.c
    file_copy.c
    file_keys.c
    file_list.c
    file_load.c
    file_rows.c
    file_scan.c
    journal.c
    version_cache.c
    loaded.c
    page.c
    params.c
    postgres.c
    postgres_commit.c
    postgres_connection.c
    postgres_errors.c
    postgres_hosts.c
    postgres_keys.c
    postgres_load.c
    postgres_pool.c
    postgres_primary.c
    postgres_probe.c
    postgres_risk.c
    postgres_rows.c
    postgres_scan.c
    postgres_schema.c
    postgres_search.c
    postgres_session.c
    postgres_start.c
    pq.c
    recent.c
    record.c
    rescue.c
    scan.c
    sqlite.c
    states.c
    states_keys.c
    states_load.c
    states_merge.c
    store.c
    store_health.c
    store_open.c
    store_queries.c
    store_stop.c
    system_rows.c
    vfs.c
    wal.c)

# Only the header is needed: the library is loaded when the first store is opened (sqlite.h).
pkg_check_modules(SQLITE REQUIRED sqlite3)
target_include_directories(mesh_objects SYSTEM PRIVATE ${SQLITE_INCLUDE_DIRS})
