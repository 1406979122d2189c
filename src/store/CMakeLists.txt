include(${PROJECT_SOURCE_DIR}/cmake/embed.cmake)
mesh_embed_sql(postgres_schema_statements postgres/sql/lock_schema.sql postgres/sql/schema.sql postgres/sql/commit.sql)
mesh_embed_sql(postgres_tables_statements postgres/sql/lock_schema.sql postgres/sql/tables_schema.sql
    postgres/sql/tables_commit.sql postgres/sql/tables_read.sql postgres/sql/tables_triggers.sql)

mesh_sources(
    address.c
    edit.c
    file/rescue/btree.c
    file/directory.c
    file/file.c
    file/file_commit.c
    file/file_copy.c
    file/file_list.c
    file/file_load.c
    file/file_merge.c
    file/file_replica.c
    file/file_rows.c
    file/file_scan.c
    file/file_set.c
    file/file_tables.c
    file/file_view.c
    file/rescue/image.c
    file/database/table_rows.c
    file/journal.c
    memory/memory.c
    memory/memory_list.c
    memory/memory_tables.c
    page.c
    postgres/params.c
    postgres/postgres.c
    postgres/postgres_address.c
    postgres/postgres_commit.c
    postgres/postgres_connection.c
    postgres/postgres_errors.c
    postgres/postgres_fence.c
    postgres/postgres_hosts.c
    postgres/postgres_list.c
    postgres/postgres_read.c
    postgres/postgres_pool.c
    postgres/postgres_primary.c
    postgres/postgres_probe.c
    postgres/postgres_risk.c
    postgres/postgres_scan.c
    ${CMAKE_CURRENT_BINARY_DIR}/postgres_schema_statements.c
    postgres/postgres_search.c
    postgres/postgres_start.c
    postgres/postgres_sweeper.c
    postgres/postgres_tables_commit.c
    postgres/postgres_tables_read.c
    ${CMAKE_CURRENT_BINARY_DIR}/postgres_tables_statements.c
    postgres/pq.c
    file/sqlite/query.c
    file/unmerged.c
    file/unmerged_tables.c
    file/unmerged_tree.c
    file/record.c
    file/rescue/rescue.c
    scan.c
    file/rescue/salvage.c
    file/sqlite/sqlite.c
    file/database/database.c
    file/database/database_load.c
    file/database/database_merge.c
    file/database/database_write.c
    store.c
    store_health.c
    store_open.c
    store_queries.c
    store_reads.c
    store_stop.c
    system_rows.c
    tag_key.c
    file/sqlite/vfs.c
    file/sqlite/wal.c)

# Only the header is needed: the library is loaded when the first store is opened (sqlite.h).
pkg_check_modules(SQLITE REQUIRED sqlite3)
target_include_directories(mesh_objects SYSTEM PRIVATE ${SQLITE_INCLUDE_DIRS})
