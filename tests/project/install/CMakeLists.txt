# Tests of the deliverables: installed files, packages, manual pages, shell completion, and binary hardening.
function(mesh_install_test name)
    mesh_add_test(install ${name} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.sh ${ARGN})
endfunction()

mesh_install_test(install ${CMAKE_BINARY_DIR} ${CMAKE_BINARY_DIR}/install-test LABELS long)
mesh_install_test(projects ${CMAKE_BINARY_DIR} LABELS long)
mesh_install_test(units ${CMAKE_BINARY_DIR})
mesh_install_test(within ${CMAKE_BINARY_DIR}/within-test)
mesh_install_test(version $<TARGET_FILE:mesh> ${CMAKE_BINARY_DIR})
mesh_install_test(man $<TARGET_FILE:mesh> ${CMAKE_BINARY_DIR}/installed/man)
mesh_install_test(completion $<TARGET_FILE:mesh>)
mesh_install_test(hardening $<TARGET_FILE:mesh> $<TARGET_FILE:mesh_shared> $<TARGET_FILE:counter>)
mesh_install_test(kubernetes $<TARGET_FILE:mesh>)

if(EXISTS /etc/debian_version)
    mesh_install_test(deb ${CMAKE_BINARY_DIR} ${CMAKE_BINARY_DIR}/deb-test)
    set_tests_properties(${MESH_PRESET}.install.deb PROPERTIES RESOURCE_LOCK installed)
endif()
# An installation writes mesh.pc and the units into the build folder.
set_tests_properties(${MESH_PRESET}.install.install ${MESH_PRESET}.install.units ${MESH_PRESET}.install.version
    ${MESH_PRESET}.install.projects PROPERTIES RESOURCE_LOCK installed)
