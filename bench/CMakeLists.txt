# The benchmarks, their baselines and contenders, and the runner. All are built into one folder, which
# scripts/benchmark.sh passes to the runner.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
include_directories(${CMAKE_CURRENT_SOURCE_DIR})
add_custom_target(benchmarks)
add_dependencies(benchmarks mesh mesh_bench mesh_bench_cpp mesh_bench_remote mesh_benchmark)

# What the programs below start.
configure_file(cluster/beam.exs ${CMAKE_BINARY_DIR}/bench/beam.exs COPYONLY)
configure_file(${PROJECT_SOURCE_DIR}/tests/system/beam/elixir/mesh_peer.exs ${CMAKE_BINARY_DIR}/bench/mesh_peer.exs COPYONLY)

# Compiled once: the analyser mistakes a second reading of the same file in one run.
add_library(mesh_bench_machine OBJECT support/machine.c)
target_include_directories(mesh_bench_machine PRIVATE ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(mesh_bench_machine PRIVATE mesh_flags)
add_library(mesh_bench_kit STATIC $<TARGET_OBJECTS:mesh_bench_machine> support/counters.c support/database.c
    ../tests/support/database.c)
target_include_directories(mesh_bench_kit PRIVATE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(mesh_bench_kit PUBLIC mesh_static PRIVATE mesh_flags)

add_executable(mesh_bench baselines/bare_table.c baselines/yardsticks.c cluster/beam.c cluster/join_1m.c cluster/many.c
    cluster/pair.c cluster/remote_tcp.c cluster/ring_1000.c durable/asleep.c durable/durable.c durable/heartbeat.c
    durable/read_only.c durable/remind.c durable/store_memory.c durable/store_node.c
    durable/table_process.c durable/tables.c durable/tag_find.c local/calls.c local/crash.c local/idle.c local/latency.c
    support/main.c)
# These use internal interfaces: the ring, the store's, and the loader of libpq.
set_source_files_properties(cluster/ring_1000.c baselines/bare_table.c durable/tables.c durable/tag_find.c
    PROPERTIES INCLUDE_DIRECTORIES ${PROJECT_SOURCE_DIR}/src)
set(conditions conditions/fetches.c conditions/flooded_room.c conditions/growth.c conditions/herd.c
    conditions/ledger.c conditions/links.c conditions/load.c conditions/merge.c
    conditions/overload.c conditions/provider.c conditions/refusal.c conditions/relay.c conditions/round_trips.c
    conditions/tick.c conditions/transfers.c)
target_sources(mesh_bench PRIVATE ${conditions})
set_source_files_properties(${conditions} PROPERTIES INCLUDE_DIRECTORIES ${PROJECT_SOURCE_DIR}/src)
target_include_directories(mesh_bench PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(mesh_bench PRIVATE mesh_bench_kit mesh_static mesh_flags m)

# Both languages, each as users have it.
add_executable(mesh_bench_cpp local/cpp_calls.cpp)
target_link_libraries(mesh_bench_cpp PRIVATE mesh_bench_kit mesh_static mesh_flags)

add_executable(mesh_bench_suspended local/suspended.c)
target_link_libraries(mesh_bench_suspended PRIVATE mesh_static mesh_flags)
add_dependencies(benchmarks mesh_bench_suspended)

# Needs the inside of the library: its nodes are linked in memory.
add_executable(mesh_bench_remote cluster/remote.c cluster/wire.c)
target_include_directories(mesh_bench_remote PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mesh_bench_remote PRIVATE mesh_bench_kit mesh_static mesh_flags)

# Speaks to PostgreSQL by the declarations that the library has.
add_executable(bench_statements baselines/statements.c)
set_target_properties(bench_statements PROPERTIES OUTPUT_NAME statements)
target_include_directories(bench_statements PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(bench_statements PRIVATE mesh_bench_kit mesh_static mesh_flags)
add_dependencies(benchmarks bench_statements)

# The clients of the gateway's benchmarks, and the modules that `mesh run` serves to them.
add_executable(bench_gateway gateway/gateway.c gateway/gateway_http.c gateway/gateway_json.c gateway/gateway_ws.c)
set_target_properties(bench_gateway PROPERTIES OUTPUT_NAME gateway)
target_link_libraries(bench_gateway PRIVATE mesh_bench_kit mesh_flags)
foreach(module gateway_counter gateway_room gateway_chat)
    mesh_module(${module} gateway/${module}.c AS bench/${module})
endforeach()
mesh_module(gateway_hall gateway/gateway_room.c AS bench/gateway_hall)
target_compile_definitions(gateway_hall PRIVATE DURABLE)
mesh_module(gateway_echo gateway/gateway_echo.cpp AS bench/gateway_echo)
mesh_module(gateway_listing gateway/gateway_listing.cpp AS bench/gateway_listing)
mesh_module(gateway_presence ../examples/chat/chat.cpp AS bench/gateway_presence)
foreach(file baselines/json_node.cjs baselines/ws_node.cjs baselines/bun/bun.mjs baselines/workerd/workerd.capnp
    baselines/workerd/workerd.mjs)
    configure_file(${file} . COPYONLY)
endforeach()
add_dependencies(benchmarks bench_gateway gateway_counter gateway_room gateway_hall gateway_chat gateway_echo
    gateway_listing gateway_presence)

# The Savina suite, which savina/run.py runs. It links the shared library, as users do.
add_library(savina_common STATIC savina/common.c)
target_link_libraries(savina_common PRIVATE mesh_flags m Threads::Threads)
add_executable(savina_mesh savina/computing.c savina/coordination.c savina/costs.c savina/main.c savina/messages.c
    savina/trees.c savina/values.c)
target_link_libraries(savina_mesh PRIVATE savina_common mesh_shared mesh_flags)
add_custom_target(savina)
add_dependencies(savina savina_mesh)
if(MESH_TESTS AND MESH_SANITIZE STREQUAL "" AND NOT CMAKE_CROSSCOMPILING)
    mesh_add_test(system bench_savina ${CMAKE_CURRENT_SOURCE_DIR}/savina/run_test.sh $<TARGET_FILE:savina_mesh>)
endif()

# The programs whose instructions counts/run.py counts.
add_library(counts_harness OBJECT EXCLUDE_FROM_ALL counts/harness.c)
target_link_libraries(counts_harness PUBLIC mesh_shared mesh_flags)
add_executable(counts_c EXCLUDE_FROM_ALL counts/workloads.c)
add_executable(counts_cpp EXCLUDE_FROM_ALL counts/workloads.cpp)
add_executable(counts_interfaces EXCLUDE_FROM_ALL counts/interfaces.c width/actors.c width/actors.cpp)
foreach(language c cpp)
    mesh_module(counts_${language}_module counts/workloads.${language} counts/loaded.c AS bench/counts_${language})
    set_target_properties(counts_${language}_module PROPERTIES EXCLUDE_FROM_ALL TRUE)
    set_target_properties(counts_${language} PROPERTIES ENABLE_EXPORTS ON)
    add_dependencies(counts_${language} counts_${language}_module)
endforeach()
add_custom_target(counts)
foreach(program counts_c counts_cpp counts_interfaces)
    target_link_libraries(${program} PRIVATE counts_harness)
    add_dependencies(counts ${program})
endforeach()
find_path(MESH_CALLGRIND_INCLUDE valgrind/callgrind.h)
mark_as_advanced(MESH_CALLGRIND_INCLUDE)
if(MESH_TESTS AND MESH_PRESET STREQUAL "release" AND MESH_CALLGRIND_INCLUDE AND NOT CMAKE_CROSSCOMPILING)
    set_target_properties(counts_c counts_cpp PROPERTIES EXCLUDE_FROM_ALL FALSE)
    mesh_add_test(system bench_counts ${CMAKE_CURRENT_SOURCE_DIR}/counts/run.py --programs $<TARGET_FILE_DIR:counts_c>
        --gate)
endif()

add_executable(bench_width width/actors.c width/actors.cpp width/floors.c width/http.c width/main.c width/measure.c)
set_target_properties(bench_width PROPERTIES OUTPUT_NAME width)
target_link_libraries(bench_width PRIVATE mesh_gateway mesh_flags Threads::Threads)
if(MESH_TESTS AND MESH_SANITIZE STREQUAL "" AND NOT CMAKE_CROSSCOMPILING)
    mesh_add_test(system bench_width bench_width --quick --out ${CMAKE_CURRENT_BINARY_DIR})
endif()

# The program that neighbours/run.py runs, and also compiles against the previous release.
add_executable(bench_neighbours neighbours/main.c neighbours/noise.c neighbours/quiet.c)
set_target_properties(bench_neighbours PROPERTIES OUTPUT_NAME neighbours)
target_link_libraries(bench_neighbours PRIVATE mesh_bench_machine mesh_shared mesh_flags Threads::Threads)
add_executable(bench_with_database neighbours/with_database.c)
set_target_properties(bench_with_database PROPERTIES OUTPUT_NAME with_database)
target_include_directories(bench_with_database PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(bench_with_database PRIVATE mesh_bench_kit mesh_static mesh_flags)
add_dependencies(bench_neighbours bench_with_database)
if(MESH_TESTS AND MESH_SANITIZE STREQUAL "" AND NOT CMAKE_CROSSCOMPILING)
    # All rows but states_pg, since each server takes seconds to create.
    mesh_add_test(system bench_neighbours ${CMAKE_CURRENT_SOURCE_DIR}/neighbours/run.py
        --programs $<TARGET_FILE_DIR:bench_neighbours> --quick --no-previous --only "[!s]*,starts,states,steps*")
endif()

add_executable(mesh_benchmark runner/runner.c runner/plan.c runner/child.c runner/results.c runner/table.c runner/chart.c)
target_link_libraries(mesh_benchmark PRIVATE mesh_terminal mesh_flags m)
if(MESH_TESTS)
    mesh_test(unit bench_runner runner/runner_test.c runner/plan.c runner/child.c runner/results.c runner/table.c
        runner/chart.c ONE_THREAD LIBRARIES m)
endif()

# The contenders get plain -O3 without asserts: none of our hardening, which would slow them down. Not under sanitizers.
if(MESH_SANITIZE STREQUAL "" AND CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
    add_executable(bench_tcp_floor baselines/tcp_floor.c)
    set_target_properties(bench_tcp_floor PROPERTIES OUTPUT_NAME tcp_floor)
    add_executable(bench_semaphore baselines/semaphore.c)
    target_link_libraries(bench_semaphore PRIVATE Threads::Threads)
    set_target_properties(bench_semaphore PROPERTIES OUTPUT_NAME semaphore)
    add_executable(bench_disk_floor baselines/disk_floor.c)
    set_target_properties(bench_disk_floor PROPERTIES OUTPUT_NAME disk_floor)
    target_link_libraries(bench_disk_floor PRIVATE sqlite3)
    add_executable(bench_http_floor baselines/http_floor.c)
    set_target_properties(bench_http_floor PROPERTIES OUTPUT_NAME http_floor)
    target_link_libraries(bench_http_floor PRIVATE mesh_llhttp PkgConfig::UV)
    add_executable(bench_ws_floor baselines/ws_floor.c)
    set_target_properties(bench_ws_floor PROPERTIES OUTPUT_NAME ws_floor)
    target_link_libraries(bench_ws_floor PRIVATE PkgConfig::UV)
    foreach(contender bench_tcp_floor bench_semaphore bench_disk_floor bench_http_floor bench_ws_floor)
        target_compile_definitions(${contender} PRIVATE _GNU_SOURCE NDEBUG)
        add_dependencies(benchmarks ${contender})
    endforeach()
    configure_file(baselines/contender_genserver.exs ${CMAKE_BINARY_DIR}/bench/contender_genserver.exs COPYONLY)

    # Only who runs benchmarks needs Boost.Context and CAF: without them the runner says what cannot be run.
    find_library(BOOST_CONTEXT boost_context)
    if(BOOST_CONTEXT)
        add_executable(bench_floor baselines/floor.c)
        add_dependencies(benchmarks bench_floor)
        target_compile_definitions(bench_floor PRIVATE _GNU_SOURCE NDEBUG)
        target_link_libraries(bench_floor PRIVATE ${BOOST_CONTEXT} Threads::Threads)
        set_target_properties(bench_floor PROPERTIES OUTPUT_NAME floor)
    endif()
    find_library(CAF_CORE caf_core)
    find_path(CAF_INCLUDE caf/all.hpp)
    if(CAF_CORE AND CAF_INCLUDE)
        add_executable(contender_caf EXCLUDE_FROM_ALL baselines/contender_caf.cpp) # 6 s; `benchmarks` has it
        add_dependencies(benchmarks contender_caf)
        add_executable(savina_caf EXCLUDE_FROM_ALL baselines/savina_caf.cpp)
        target_link_libraries(savina_caf PRIVATE savina_common)
        add_dependencies(savina savina_caf)
        foreach(contender contender_caf savina_caf)
            target_compile_definitions(${contender} PRIVATE NDEBUG)
            target_include_directories(${contender} SYSTEM PRIVATE ${CAF_INCLUDE})
            target_link_libraries(${contender} PRIVATE ${CAF_CORE} Threads::Threads)
        endforeach()
    endif()
endif()
