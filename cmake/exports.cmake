# mesh_export(TARGET): gives a shared library its soname, and hides every symbol but the public functions.
# scripts/check/exports.sh compares those with exports.txt in the caller's folder.
#
# A program is built for one minor release, so each minor release raises the number in the sonames. The Debian package
# of the libraries is named after it (packages.cmake).
set(MESH_SOVERSION 1)

function(mesh_export target)
    set(map ${CMAKE_CURRENT_BINARY_DIR}/${target}.map)
    file(CONFIGURE OUTPUT ${map} CONTENT "{ global: mesh_*; local: *; };\n")
    set_target_properties(${target} PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${MESH_SOVERSION} LINK_DEPENDS ${map})
    target_link_options(${target} PRIVATE -Wl,--version-script=${map})
endfunction()
