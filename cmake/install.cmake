# Install rules, including pkg-config's mesh.pc and the CMake package. Components: runtime (the shared libraries),
# development, program, and legal (files that the Debian packages ship in their own format).
include(CMakePackageConfigHelpers)

# Debian's folder for libraries under every prefix, as Meson has it (GNUInstallDirs: under /usr only): the compilers,
# the loader, pkg-config and CMake look there under /usr/local too. So one build serves every prefix and the packages.
if(EXISTS /etc/debian_version AND CMAKE_LIBRARY_ARCHITECTURE)
    set(CMAKE_INSTALL_LIBDIR lib/${CMAKE_LIBRARY_ARCHITECTURE} CACHE PATH "Libraries, below the prefix")
endif()
include(GNUInstallDirs)
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON) # tests are not for installing
set(templates ${CMAKE_CURRENT_LIST_DIR}/install)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/mesh)
set(documents ${CMAKE_INSTALL_DATADIR}/doc/mesh)

include(${CMAKE_CURRENT_LIST_DIR}/archive.cmake)
set_target_properties(mesh_shared PROPERTIES EXPORT_NAME mesh)
set_target_properties(mesh_gateway PROPERTIES EXPORT_NAME gateway)
set_target_properties(mesh_archive PROPERTIES EXPORT_NAME static)
set_target_properties(mesh_headers PROPERTIES EXPORT_NAME headers)

file(GLOB pages CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/man/*.mdoc)
add_custom_command(OUTPUT ${made}/man/mesh.1.gz
    COMMAND ${PROJECT_SOURCE_DIR}/scripts/docs/man.sh ${made}/man ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:mesh>
    DEPENDS mesh ${PROJECT_SOURCE_DIR}/scripts/docs/man.sh ${PROJECT_SOURCE_DIR}/scripts/docs/man.awk ${pages}
    COMMENT "Writing the manual pages" VERBATIM)
add_custom_target(mesh_man ALL DEPENDS ${made}/man/mesh.1.gz)
add_dependencies(programs mesh_archive mesh_man)

configure_package_config_file(${templates}/meshConfig.cmake.in ${made}/meshConfig.cmake INSTALL_DESTINATION ${package})
write_basic_package_version_file(${made}/meshConfigVersion.cmake COMPATIBILITY SameMajorVersion)

install(TARGETS mesh_shared mesh_gateway EXPORT mesh LIBRARY COMPONENT runtime NAMELINK_COMPONENT development
    INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(TARGETS mesh_archive mesh_headers EXPORT mesh COMPONENT development
    INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT mesh NAMESPACE mesh:: FILE meshTargets.cmake DESTINATION ${package} COMPONENT development)
install(FILES ${made}/meshConfig.cmake ${made}/meshConfigVersion.cmake DESTINATION ${package} COMPONENT development)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/ TYPE INCLUDE COMPONENT development)
# Debian 12 has the archive of libuv under another name, with a package of its own.
set(static_libuv libuv)
pkg_check_modules(UV_ARCHIVE QUIET libuv-static)
if(UV_ARCHIVE_FOUND AND NOT EXISTS "${UV_LIBDIR}/libuv.a")
    set(static_libuv libuv-static)
endif()
# The files find the prefix from their own place, so that the installation can be moved. But pkg-config omits the flags
# for the system's folders only if they are spelt out, and the prefix is only known now.
file(RELATIVE_PATH up /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
string(REGEX REPLACE "/$" "" up ${up})
install(CODE "set(pc_prefix [[\${pcfiledir}/${up}]])
if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
    set(pc_prefix /usr)
endif()
set(static_libuv ${static_libuv})
set(CMAKE_INSTALL_LIBDIR ${CMAKE_INSTALL_LIBDIR})
set(CMAKE_INSTALL_INCLUDEDIR ${CMAKE_INSTALL_INCLUDEDIR})
set(PROJECT_DESCRIPTION \"${PROJECT_DESCRIPTION}\")
set(PROJECT_VERSION ${PROJECT_VERSION})
foreach(name mesh mesh-static mesh-gateway)
    configure_file(${templates}/\${name}.pc.in ${made}/\${name}.pc @ONLY)
endforeach()" COMPONENT development)
install(FILES ${made}/mesh.pc ${made}/mesh-static.pc ${made}/mesh-gateway.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)

install(TARGETS mesh COMPONENT program)
install(DIRECTORY ${made}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT program)
install(FILES ${PROJECT_SOURCE_DIR}/deploy/bash-completion/mesh
    DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT program)
install(CODE "include(\"${templates}/units.cmake\")
mesh_write_units(\"${PROJECT_SOURCE_DIR}/deploy/systemd\" \"${made}\" \"${CMAKE_INSTALL_BINDIR}\")" COMPONENT program)
foreach(folder lib/systemd/system ${documents}/deploy/systemd) # the manual links to the second
    install(FILES ${made}/mesh@.service ${made}/mesh-epmd.service DESTINATION ${folder} COMPONENT program)
endforeach()
install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/SECURITY.md DESTINATION ${documents}
    COMPONENT program)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs ${PROJECT_SOURCE_DIR}/examples ${PROJECT_SOURCE_DIR}/deploy
    DESTINATION ${documents} COMPONENT program
    FILES_MATCHING PATTERN *.md PATTERN *.svg PATTERN *.png
    PATTERN *.html PATTERN *.css PATTERN *.js PATTERN *.py
    PATTERN *.[ch] PATTERN *.[ch]pp PATTERN *.yml PATTERN *.json PATTERN *.conf
    PATTERN man EXCLUDE PATTERN site EXCLUDE PATTERN wordcount EXCLUDE PATTERN bash-completion EXCLUDE PATTERN docker EXCLUDE)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE ${PROJECT_SOURCE_DIR}/CHANGELOG.md DESTINATION ${documents}
    COMPONENT legal)
# llhttp that is compiled from its sources is a part of the program and of libmesh-gateway, so its license goes with them.
set(llhttp_license /usr/share/doc/node-llhttp/copyright)
if(NOT MESH_LLHTTP_SOURCES STREQUAL "/usr/share/llhttp")
    set(llhttp_license ${MESH_LLHTTP_SOURCES}/../LICENSE-MIT)
endif()
if(MESH_LLHTTP_SOURCES)
    install(FILES ${llhttp_license} DESTINATION ${documents} RENAME LICENSE.llhttp COMPONENT program OPTIONAL)
    install(FILES ${llhttp_license} DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/libmesh${MESH_SOVERSION}
        RENAME LICENSE.llhttp COMPONENT runtime EXCLUDE_FROM_ALL OPTIONAL)
endif()

if(EXISTS /etc/debian_version AND NOT CMAKE_CROSSCOMPILING)
    include(${CMAKE_CURRENT_LIST_DIR}/packages.cmake)
endif()
