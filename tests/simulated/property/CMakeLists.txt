# Property tests: generated input is checked against a model or an invariant.
mesh_test(property placement_moves moves_test.c ONE_THREAD RELEASE_TOO NOT_UNDER address)
mesh_test(property placement_phash2 phash2_test.c ONE_THREAD)
mesh_test(property term_random term/random_test.c DETERMINISTIC RELEASE_TOO)
mesh_test(property term_decimal term/decimal_test.c DETERMINISTIC RELEASE_TOO LIBRARIES mesh_http)
mesh_test(property term_erl term/erl_test.c ONE_THREAD)
mesh_test(property term_fields term/fields_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(property term_fields_memory term/fields_memory_test.c DETERMINISTIC COSTLY)
mesh_test(property term_plans term/plans_test.c DETERMINISTIC)
mesh_test(property forwarded_bytes frames/forwarded_test.c RELEASE_TOO)
mesh_test(property frames frames/frames_test.c frames/sample.c RELEASE_TOO)
mesh_test(property lifetimes lifetimes_test.c DETERMINISTIC)
mesh_test(property term_inline_pattern term/inline_pattern_test.c DETERMINISTIC RELEASE_TOO)
mesh_test(property term_pattern term/pattern_test.c DETERMINISTIC RELEASE_TOO)
mesh_test(property term_key term/key_test.c DETERMINISTIC)
mesh_test(property durable_overlay durable/overlay_test.c)
mesh_test(property distribution_atoms distribution/atoms_test.c DETERMINISTIC)
mesh_test(property runtime_deadlock_probe runtime/deadlock_probe_test.c DETERMINISTIC RELEASE_TOO SLOW_IN coverage)
if(MESH_PRESET STREQUAL "release") # nearly all of its time is spent in its own model
    target_compile_options(property_runtime_deadlock_probe PRIVATE -O2)
endif()
mesh_test(property runtime_quarantine runtime/quarantine_test.c DETERMINISTIC)
mesh_test(property cpp_values cpp_values_test.cpp DETERMINISTIC COSTLY LIBRARIES mesh_http)
mesh_test(property cpp_frames cpp_frames_test.cpp cpp_frames_relay.c DETERMINISTIC COSTLY)
mesh_test(property key_bounds key_bounds_test.cpp DETERMINISTIC COSTLY)
mesh_test(property attempts attempts_test.c DETERMINISTIC)
mesh_test(property proof proof_test.c proof_world.c DETERMINISTIC)
mesh_test(property outage outage_test.c DETERMINISTIC)
mesh_test(property posts posts_test.c testbed.c DETERMINISTIC RELEASE_TOO)
mesh_test(property tables tables_test.c tables_model.c testbed.c DETERMINISTIC RELEASE_TOO)
mesh_test(property due due_test.c testbed.c DETERMINISTIC RELEASE_TOO)
mesh_test(property runtime_deadlock runtime/deadlock_test.c DETERMINISTIC RELEASE_TOO)
mesh_test(property reads reads_test.c DETERMINISTIC)
mesh_test(property rights rights_test.c DETERMINISTIC)
mesh_test(property answered answered_test.c UNTIMED NOT_UNDER thread)
mesh_test(property order order_test.c DETERMINISTIC RELEASE_TOO)
mesh_test(property delivery delivery/delivery_test.c delivery/actors.c delivery/ledger.c delivery/nodes.c
    delivery/program.c DETERMINISTIC RELEASE_TOO)
mesh_test(property product product/product_test.c product/actions.c product/applications/backlog.c
    product/applications/clerks.c product/applications/counters.c product/applications/shop.c
    product/applications/shoppers.c product/applications/team.c product/beam.c
    product/browsers.c product/bursts.c product/endings/casts.c product/endings/custody.c product/endings/discards.c
    product/endings/observed.c product/endings/stops.c product/endings/verdict.c product/faults.c
    product/fetches/causes.c product/fetches/fetches.c product/fetches/provider.c product/history.c product/journals.c
    product/load.c product/logs.c product/modules.c product/nodes.c product/plan.c product/run.c product/saves.c
    product/schedules.c product/shelves.c product/stamps.c product/steps.c product/stored.c DETERMINISTIC RELEASE_TOO)
