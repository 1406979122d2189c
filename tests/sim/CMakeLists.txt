# The simulator: a library of its models, the program mesh-sim, and tests that run it.
add_library(sim_models STATIC beam.c calendar.c check.c cuts.c faults.c history.c large.c load.c mixed.c net.c node.c
            process.c sim.c speaker.c)
target_include_directories(sim_models PUBLIC ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(sim_models PUBLIC mesh_tested PRIVATE mesh_flags)

add_executable(mesh-sim main.c)
target_link_libraries(mesh-sim PRIVATE sim_models mesh_flags)
set_target_properties(mesh-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# mesh_sim_test(NAME FILE…): a test over the models.
function(mesh_sim_test name)
    mesh_test(sim ${name} ${ARGN})
    if(TARGET sim_${name})
        target_link_libraries(sim_${name} PRIVATE sim_models)
    endif()
endfunction()

mesh_sim_test(scenarios scenarios_test.c)
target_compile_definitions(sim_scenarios PRIVATE SIM_STEP_MS=$<IF:$<BOOL:${MESH_SANITIZE}>,10,1>)
mesh_sim_test(seeds seeds_test.c)
if(MESH_SANITIZE STREQUAL "")
    target_compile_definitions(sim_seeds PRIVATE SIM_SEEDS=2000)
elseif(MESH_SANITIZE STREQUAL "address")
    target_compile_definitions(sim_seeds PRIVATE SIM_SEEDS=200)
else()
    target_compile_definitions(sim_seeds PRIVATE SIM_SEEDS=20)
endif()
mesh_sim_test(large large_test.c RELEASE_ONLY)
if(TARGET sim_large)
    set_tests_properties(${MESH_PRESET}.sim.large PROPERTIES COST 60) # ctest begins with it
    # It goes all over a gigabyte, which is quicker in huge pages.
    set_property(TEST ${MESH_PRESET}.sim.large APPEND PROPERTY ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
endif()
mesh_add_test(sim usage 1800 ${CMAKE_CURRENT_SOURCE_DIR}/usage_test.sh $<TARGET_FILE:mesh-sim>)
