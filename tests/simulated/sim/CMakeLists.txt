# The simulator: a library of its models, the program mesh-sim, and tests that run it.
add_library(sim_models STATIC EXCLUDE_FROM_ALL beam.c check.c cuts.c event_queue.c exchange.c faults.c history.c
            large.c load.c mixed.c net.c node.c process.c sim.c)
target_include_directories(sim_models PUBLIC ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(sim_models PUBLIC mesh_tested PRIVATE mesh_flags)
if(MESH_PRESET STREQUAL "release") # one unit, so that the small functions which every event calls are inlined
    set_target_properties(sim_models PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
    target_compile_options(sim_models PRIVATE -O2)
endif()

add_executable(mesh-sim EXCLUDE_FROM_ALL main.c)
target_link_libraries(mesh-sim PRIVATE sim_models mesh_flags)
set_target_properties(mesh-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

mesh_test(sim scenarios scenarios_test.c DETERMINISTIC RELEASE_TOO LIBRARIES sim_models)
mesh_test(sim seeds seeds_test.c ONE_THREAD RELEASE_TOO LIBRARIES sim_models)
mesh_test(sim large large_test.c ONE_THREAD RELEASE_ONLY SLOW_IN coverage LIBRARIES sim_models)
if(TEST ${MESH_PRESET}.sim.large) # its long form touches a gigabyte, which is quicker in huge pages
    set_property(TEST ${MESH_PRESET}.sim.large APPEND PROPERTY ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
endif()
if(NOT MESH_SANITIZE STREQUAL "thread")
    set_target_properties(mesh-sim PROPERTIES EXCLUDE_FROM_ALL OFF)
    mesh_add_test(sim usage ${CMAKE_CURRENT_SOURCE_DIR}/usage_test.sh $<TARGET_FILE:mesh-sim>)
endif()
