# Starts every set-up that the project teaches, and tries to reach its data without a secret. census.py has the groups.
add_custom_target(private_programs DEPENDS mesh mesh_shared mesh_gateway account agent arena bank billing chat checkout
    greeter jobs registry routing wordcount chaos_account mesh_demo_beam mesh_demo_cluster)
add_dependencies(slow_tests private_programs)
foreach(group guides commands deploy projects)
    set(labels)
    if(group STREQUAL "projects")
        set(labels long)
    endif()
    mesh_add_test(system private_${group} env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support/net /usr/bin/python3 -B
        ${CMAKE_CURRENT_SOURCE_DIR}/main.py ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR} ${group} LABELS ${labels})
endforeach()

mesh_script_test(private_links links_test.sh mesh)
set_property(TEST ${MESH_PRESET}.system.private_links APPEND PROPERTY FIXTURES_REQUIRED previous_release)
