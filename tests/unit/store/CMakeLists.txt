mesh_test(unit store store_test.c common.c common_lists.c fake.c steps.c)
mesh_test(unit store_file file_test.c common.c common_keys.c common_lists.c common_rows.c folder.c steps.c)
mesh_test(unit store_address address_test.c folder.c steps.c NOT_UNDER thread)
mesh_test(unit store_check check_test.c fake.c folder.c steps.c)
mesh_test(unit store_size size_test.c folder.c steps.c RELEASE_ONLY) # sanitizers have memory of their own
mesh_test(unit store_damage damage_test.c folder.c steps.c NOT_UNDER thread)
mesh_test(unit store_postgres postgres_test.c common.c common_keys.c common_lists.c common_rows.c server.c ../../database.c steps.c NOT_UNDER address)
mesh_test(unit store_postgres_faults postgres_faults_test.c pq_faults.c server.c ../../database.c steps.c NOT_UNDER thread)
mesh_test(unit store_postgres_start postgres_start_test.c server.c ../../database.c steps.c NOT_UNDER thread)
mesh_test(unit store_formats formats_test.c folder.c steps.c)

# These tests put a fault-injecting disk between SQLite and the files.
pkg_check_modules(SQLITE3 REQUIRED IMPORTED_TARGET sqlite3)
mesh_test(unit store_faults faults_test.c disk.c folder.c history.c steps.c NOT_UNDER thread)
mesh_test(unit store_crash crash_test.c disk.c folder.c history.c steps.c RELEASE_ONLY)
mesh_test(unit store_stall stall_test.c disk.c fake.c folder.c history.c steps.c)
foreach(target unit_store_stall unit_store_faults unit_store_crash)
    target_link_libraries(${target} PRIVATE PkgConfig::SQLITE3)
endforeach()
