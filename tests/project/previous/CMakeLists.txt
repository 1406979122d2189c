# The programs of the previous release must compile and run unchanged with this build: its examples, the code in its
# manual, and the projects that its `mesh new` writes. The short forms leave out those that this release has too, since
# other tests run them.
set(programs $<TARGET_FILE:mesh> ${CMAKE_BINARY_DIR})
foreach(name examples manual projects)
    mesh_add_test(docs previous_${name} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.sh ${programs} LABELS long)
endforeach()
set_property(TEST ${MESH_PRESET}.docs.previous_manual ${MESH_PRESET}.docs.previous_projects
    APPEND PROPERTY FIXTURES_REQUIRED previous_release)
