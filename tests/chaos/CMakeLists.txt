# Chaos tests: the program that runs fault scenarios on real nodes, and the module that the nodes load. Users also run
# them (`make chaos`), so they do not depend on the test packages.
include_directories(${PROJECT_SOURCE_DIR}/tests)
add_custom_target(chaos_programs) # what scripts/test/chaos.sh runs
add_dependencies(chaos_programs bank greeter)

foreach(account account durable_account)
    mesh_module(chaos_${account} modules/account.c AS chaos/${account})
endforeach()
target_compile_definitions(chaos_durable_account PRIVATE CHAOS_DURABLE)
target_sources(chaos_durable_account PRIVATE modules/ledger.c tally.c)

mesh_module(chaos_poison modules/poison_module.cpp AS chaos/poison)

mesh_module(chaos_live_room modules/live_room.c AS chaos/live_room)
add_dependencies(chaos_programs chaos_live_room)

foreach(build 1 2)
    mesh_module(chaos_fetcher_${build} modules/fetcher.c AS chaos/fetcher_${build} DEFINE FETCHER_BUILD=${build})
    add_dependencies(chaos_programs chaos_fetcher_${build})
endforeach()

mesh_module(chaos_requester modules/requester.c AS chaos/requester)
add_dependencies(chaos_programs chaos_requester)

mesh_module(chaos_station modules/station.c AS chaos/station)
add_dependencies(chaos_programs chaos_station)

mesh_module(chaos_sleeper modules/sleeper.c AS chaos/sleeper)
add_dependencies(chaos_programs chaos_sleeper)

mesh_module(chaos_witness modules/witness.c AS chaos/witness)
add_dependencies(chaos_programs chaos_witness)

mesh_module(chaos_wall_clock modules/wall_clock.c AS chaos/wall_clock)

add_library(chaos_kit STATIC direct.c fleet.c history.c history_durable.c history_order.c load.c load_durable.c router.c
    run.c stage.c ../support/database.c)
target_include_directories(chaos_kit PUBLIC ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(chaos_kit PUBLIC mesh_cli mesh_static PRIVATE mesh_flags)

function(mesh_chaos_program name)
    add_executable(${name} ${ARGN})
    target_link_libraries(${name} PRIVATE chaos_kit mesh_flags)
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos)
    add_dependencies(${name} chaos_account chaos_durable_account mesh)
    add_dependencies(chaos_programs ${name})
endfunction()

mesh_chaos_program(mesh_chaos main.c report.c scenarios.c plays/plays.c plays/play_failover.c plays/play_network.c plays/play_nodes.c
    plays/play_planned.c plays/play_store.c)
add_dependencies(mesh_chaos chaos_wall_clock)
mesh_chaos_program(mesh_poison poison.c poison_cluster.c)
add_dependencies(mesh_poison chaos_poison)
add_executable(mesh_flood flood.c)
target_link_libraries(mesh_flood PRIVATE mesh_static mesh_flags)
set_target_properties(mesh_flood PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos)
add_dependencies(chaos_programs mesh_flood)
mesh_chaos_program(with_database with_database.c)
add_executable(bank_ledger ${PROJECT_SOURCE_DIR}/examples/bank/main.c modules/bank_ledger.c modules/ledger.c)
target_link_libraries(bank_ledger PRIVATE mesh_static mesh_flags)
set_target_properties(bank_ledger PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos)
add_dependencies(chaos_programs bank_ledger)
mesh_chaos_program(mesh_demo_cluster demo.c)
mesh_chaos_program(mesh_demo_beam demo_beam.c)
add_dependencies(mesh_demo_beam greeter)
foreach(script demo_beam.exs ../system/beam/elixir/mesh_peer.exs)
    get_filename_component(name ${script} NAME)
    configure_file(${script} ${CMAKE_BINARY_DIR}/chaos/${name} COPYONLY)
endforeach()

add_custom_target(soak_programs) # what scripts/test/soak.sh runs
add_dependencies(soak_programs mesh with_database)
foreach(build 1 2)
    mesh_module(chaos_shop_${build} modules/shop.c AS chaos/shop_${build} DEFINE SHOP_BUILD=${build})
    add_dependencies(soak_programs chaos_shop_${build})
endforeach()

if(MESH_TESTS)
    mesh_test(unit chaos_history history_test.c history.c history_durable.c history_order.c DETERMINISTIC)
    if(MESH_PRESET MATCHES "^(release|coverage)$")
        foreach(part 1 2 3 4) # side by side, since scenarios mostly wait
            mesh_add_test(chaos brief_${part} mesh_chaos --brief --untimed --part ${part}/4 --mesh $<TARGET_FILE:mesh>
                --module $<TARGET_FILE:chaos_account> --durable $<TARGET_FILE:chaos_durable_account>
                --out ${CMAKE_BINARY_DIR}/chaos/brief_${part})
        endforeach()
        mesh_add_test(chaos brief_failover mesh_chaos --brief --untimed --mesh $<TARGET_FILE:mesh>
            --module $<TARGET_FILE:chaos_account> --durable $<TARGET_FILE:chaos_durable_account>
            --out ${CMAKE_BINARY_DIR}/chaos/brief_failover failover_pooled)
        mesh_add_test(chaos brief_poison mesh_poison --brief --mesh $<TARGET_FILE:mesh>
            --module $<TARGET_FILE:chaos_poison> --out ${CMAKE_BINARY_DIR}/chaos/brief_poison)
        mesh_add_test(chaos brief_flood mesh_flood --brief)
        mesh_add_test(chaos brief_mixed ${CMAKE_CURRENT_SOURCE_DIR}/mixed/run.sh ${CMAKE_BINARY_DIR}
            ${CMAKE_BINARY_DIR}/chaos/brief_mixed --brief --untimed --seed 1 --shared-stops 0)
        if(MESH_PRESET STREQUAL "release") # its nodes run as another user, who could not write a profile
            # A node's pauses under a CPU limit depend on the machine's load, so that fault is left to `make chaos`.
            # The sample always has the cases that can lose a state, and those most sensitive to a handshake's cost.
            mesh_add_test(chaos brief_membership env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support/net python3 -B
                ${CMAKE_CURRENT_SOURCE_DIR}/membership/main.py --untimed --sample 36 --parallel 5 --except cpu_limit
                --first "stop_in_|postgres.lose_|all_lose_|^seed.*_seed|gossip.dead_names|_dns.cut_(node|inward)_2s"
                $<TARGET_FILE:mesh> $<TARGET_FILE:chaos_witness> ${CMAKE_BINARY_DIR}/chaos/brief_membership)
            mesh_add_test(chaos previous_release ${CMAKE_CURRENT_SOURCE_DIR}/upgrade/build.sh)
            set_tests_properties(release.chaos.previous_release PROPERTIES FIXTURES_SETUP previous_release)
            mesh_add_test(chaos upgrade_rolling ${CMAKE_CURRENT_SOURCE_DIR}/restarts/upgrade.sh
                $<TARGET_FILE:mesh> --brief)
            set_property(TEST release.chaos.upgrade_rolling APPEND PROPERTY FIXTURES_REQUIRED previous_release)
            # Its load would starve the nodes of those scenarios, which must have merged 5 s after a partition.
            set_property(TEST release.chaos.upgrade_rolling PROPERTY DEPENDS release.chaos.brief_1 release.chaos.brief_2
                release.chaos.brief_3 release.chaos.brief_4)
        endif()
        mesh_add_test(chaos demo_cluster ${PROJECT_SOURCE_DIR}/tests/system/examples/demo_cluster_test.sh
            $<TARGET_FILE:mesh_demo_cluster> $<TARGET_FILE:mesh> $<TARGET_FILE:chaos_account>)
        mesh_add_test(layers chaos_runner python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/runner/run_test.py)
        mesh_add_test(layers elixir ${CMAKE_CURRENT_SOURCE_DIR}/mixed/check.sh ${CMAKE_BINARY_DIR}/chaos/checked)
        mesh_add_test(system demo_beam ${PROJECT_SOURCE_DIR}/tests/system/examples/demo_beam_test.sh
            $<TARGET_FILE:mesh_demo_beam> $<TARGET_FILE:mesh> $<TARGET_FILE:greeter>
            ${CMAKE_BINARY_DIR}/chaos/demo_beam.exs)
    endif()
endif()
