# Unit tests of src/store/.
# The cases that every engine passes.
set(common common.c common_keys.c common_lists.c common_rows.c common_tables.c common_values.c)

mesh_test(unit store_address address_test.c NOT_UNDER thread)
mesh_test(unit store_edit edit_test.c DETERMINISTIC)
mesh_test(unit store_check check_test.c)
mesh_test(unit store_lanes lanes_test.c DETERMINISTIC)
mesh_test(unit store_neighbours neighbours_test.c LIBRARIES faulty_disk)
mesh_test(unit store_stall stall_test.c LIBRARIES faulty_disk)
mesh_test(unit store store_test.c ${common})
mesh_test(unit store_tables tables_test.c SLOW_IN tsan)
mesh_test(unit store_tables_model tables_model_test.c ONE_THREAD)

mesh_test(unit store_crash file/crash_test.c file/workload.c UNTIMED RELEASE_ONLY LIBRARIES faulty_disk)
mesh_test(unit store_damage file/damage_test.c UNTIMED NOT_UNDER thread)
mesh_test(unit store_faults file/faults_test.c NOT_UNDER thread LIBRARIES faulty_disk)
mesh_test(unit store_file file/file_test.c ${common})
mesh_test(unit store_formats file/formats_test.c SLOW_IN tsan)
mesh_test(unit store_injection file/injection_test.c file/workload.c UNTIMED RELEASE_ONLY LIBRARIES faulty_disk)
mesh_test(unit store_modes file/modes_test.c STATIC WRAP chmod)
mesh_test(unit store_pace file/pace_test.c NOT_UNDER thread LIBRARIES faulty_disk)
mesh_test(unit store_record file/record_test.c DETERMINISTIC)
mesh_test(unit store_rescue file/rescue_test.c DETERMINISTIC)
mesh_test(unit store_sets file/sets_test.c file/workload.c UNTIMED NOT_UNDER thread SLOW_IN release
    LIBRARIES faulty_disk)
mesh_test(unit store_size file/size_test.c RELEASE_ONLY # sanitizers have memory of their own
    STATIC WRAP memcmp SLOW_IN release coverage)

mesh_test(unit store_failover postgres/failover_test.c NOT_UNDER address)
mesh_test(unit store_postgres_errors postgres/postgres_errors_test.c DETERMINISTIC)
mesh_test(unit store_postgres_faults postgres/postgres_faults_test.c postgres/pq_faults.c NOT_UNDER thread)
mesh_test(unit store_postgres_search postgres/postgres_search_test.c DETERMINISTIC)
mesh_test(unit store_postgres_start postgres/postgres_start_test.c NOT_UNDER thread)
mesh_test(unit store_postgres postgres/postgres_test.c ${common} postgres/postgres_tables.c NOT_UNDER address)
