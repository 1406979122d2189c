# Unit tests of src/base/.
mesh_test(unit calendar_cron calendar/cron_test.c DETERMINISTIC)

mesh_test(unit containers_backoff containers/backoff_test.c SLOW_IN tsan)
mesh_test(unit containers_fair_queue containers/fair_queue_test.c DETERMINISTIC)
mesh_test(unit containers_context containers/context_test.c)
mesh_test(unit containers_handle_table containers/handle_table_test.c DETERMINISTIC)
mesh_test(unit containers_table containers/id_table_test.c)
mesh_test(unit containers_pids containers/pids_test.c DETERMINISTIC)
mesh_test(unit containers_runq containers/runq_test.c DETERMINISTIC)
mesh_test(unit containers_slab containers/slab_test.c DETERMINISTIC)
mesh_test(unit containers_stack containers/stack_test.c)
mesh_test(unit containers_wheel containers/wheel_test.c DETERMINISTIC)

mesh_test(unit http_convert_exact json/convert_exact_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_convert_sound json/convert_sound_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_convert json/convert_test.c DETERMINISTIC LIBRARIES mesh_http)

mesh_test(unit placement_capped placement/capped_test.c DETERMINISTIC)
mesh_test(unit placement_phash2 placement/phash2_test.c DETERMINISTIC)
mesh_test(unit placement_ring placement/ring_test.c)

mesh_test(unit schema_compare schema/compare_test.cpp DETERMINISTIC COSTLY)
mesh_test(unit schema_part schema/part_test.c DETERMINISTIC)

mesh_test(unit term_block term/block_test.c DETERMINISTIC)
mesh_test(unit term_buf term/buf_test.c DETERMINISTIC)
mesh_test(unit term_build term/build_test.c DETERMINISTIC)
mesh_test(unit term_canonical term/canonical_test.c DETERMINISTIC)
mesh_test(unit term_check term/check_test.c DETERMINISTIC)
mesh_test(unit term_cxx term/cxx_test.cpp DETERMINISTIC)
mesh_test(unit term_match term/match_test.c DETERMINISTIC)
mesh_test(unit term_memory term/memory_test.c DETERMINISTIC REFUSES)
mesh_test(unit term_read term/read_test.c DETERMINISTIC)
mesh_test(unit term_site term/site_test.c)
mesh_test(unit term_text term/text_test.c DETERMINISTIC)

mesh_test(unit base_array util/array_test.c DETERMINISTIC)
mesh_test(unit base_bytes util/bytes_test.c DETERMINISTIC)
mesh_test(unit base_clock util/clock_test.c ONE_THREAD)
mesh_test(unit base_container_of util/container_of_test.c DETERMINISTIC)
mesh_test(unit base_cpus util/cpus_test.c ONE_THREAD)
mesh_test(unit base_descriptors util/descriptors_test.c STATIC RELEASE_ONLY WRAP sched_getaffinity open uv_loop_init
    uv_run) # sanitizers open files themselves
mesh_test(unit base_error util/error_test.c DETERMINISTIC)
mesh_test(unit base_hash_table util/hash_table_test.c DETERMINISTIC)
mesh_test(unit base_histogram util/histogram_test.c)
mesh_test(unit base_index_set util/index_set_test.c DETERMINISTIC)
mesh_test(unit base_limits util/limits_test.c DETERMINISTIC)
mesh_test(unit base_lock util/lock_test.c)
mesh_test(unit base_log util/log_test.c)
mesh_test(unit base_retry_policy util/retry_policy_test.c DETERMINISTIC)
mesh_test(unit base_siphash util/siphash_test.c DETERMINISTIC)
mesh_test(unit base_threads util/threads_test.c)
mesh_test(unit base_tree util/tree_test.c DETERMINISTIC)
mesh_test(unit base_wait util/wait_test.c)

mesh_test(unit web_address web/web_address_test.c DETERMINISTIC)
if(NOT CMAKE_CROSSCOMPILING) # it loads libcurl, which the root for qemu lacks
    mesh_test(unit web_engine web/web_engine_test.c)
    set_target_properties(unit_web_engine PROPERTIES ENABLE_EXPORTS ON) # libcurl calls its getaddrinfo
endif()
mesh_test(unit web_stream web/web_stream_test.c DETERMINISTIC)
mesh_test(unit web_url web/web_url_test.c DETERMINISTIC)
