# The Debian packages of `make deb`, built by CPack from the components of install.cmake: libmesh1 (the shared libraries,
# named after their SONAME), libmesh-dev and mesh. dpkg-shlibdeps determines their dependencies. DEBFULLNAME and DEBEMAIL
# name the maintainer, as in Debian's own tools.
set(revision 1)
set(libraries libmesh${MESH_SOVERSION})
set(maintainer "Mesh developers <root@localhost>")
if(DEFINED ENV{DEBFULLNAME} AND DEFINED ENV{DEBEMAIL})
    set(maintainer "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME mesh)
set(CPACK_PACKAGE_CONTACT ${maintainer})
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_COMPONENTS_ALL runtime development program)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE ${revision})
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY >=) # a later release with the same soname serves too
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(about "Mesh is a C library for virtual actors: a program registers
capabilities and calls processes by their ids. Mesh starts a process where
it belongs, among all nodes of a cluster, and brings the answer back. Its
nodes speak the Erlang distribution protocol.")

# Compresses a text as Debian's policy has it, into a file of the same name with .gz.
function(mesh_compress file text)
    file(WRITE ${file} "${text}")
    execute_process(COMMAND gzip -9nf ${file} COMMAND_ERROR_IS_FATAL ANY)
endfunction()

# mesh_package(COMPONENT NAME SECTION CONTENT): the fields of one package, and the files that each has to have.
function(mesh_package component name section content)
    string(TOUPPER ${component} upper)
    set(folder ${CMAKE_BINARY_DIR}/packages/${name})
    set(documents ${CMAKE_INSTALL_DATADIR}/doc/${name})
    string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
    mesh_compress(${folder}/changelog.Debian "mesh (${PROJECT_VERSION}-${revision}) unstable; urgency=medium

  * CHANGELOG.md has what is new.

 -- ${maintainer}  ${date}
")
    file(WRITE ${folder}/copyright "Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: mesh

Files: *
Copyright: 2026 the authors of Mesh
License: Apache-2.0
 On Debian systems the Apache License, version 2.0, is in
 /usr/share/common-licenses/Apache-2.0.
")
    install(FILES ${folder}/copyright ${folder}/changelog.Debian.gz DESTINATION ${documents} COMPONENT ${component}
        EXCLUDE_FROM_ALL)
    file(WRITE ${folder}/${name} "# The package is not uploaded to Debian.\ninitial-upload-closes-no-bugs\n")
    if(component STREQUAL "runtime")
        file(APPEND ${folder}/${name} "# CPack adds these scripts to every library.\nmaintscript-calls-ldconfig\n")
    endif()
    install(FILES ${folder}/${name} DESTINATION ${CMAKE_INSTALL_DATADIR}/lintian/overrides COMPONENT ${component}
        EXCLUDE_FROM_ALL)
    set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${name} PARENT_SCOPE)
    set(CPACK_DEBIAN_${upper}_PACKAGE_SECTION ${section} PARENT_SCOPE)
    set(CPACK_DEBIAN_${upper}_DESCRIPTION "${about}\n\nThis package has ${content}." PARENT_SCOPE)
endfunction()

mesh_package(runtime ${libraries} libs "the shared libraries")
mesh_package(development libmesh-dev libdevel
    "the headers, the static library, and what\npkg-config and CMake find them by")
mesh_package(program mesh net "the program, which runs nodes and asks\nrunning ones, its systemd units, and the manual")
file(READ ${PROJECT_SOURCE_DIR}/CHANGELOG.md changelog)
mesh_compress(${CMAKE_BINARY_DIR}/packages/changelog "${changelog}")
install(FILES ${CMAKE_BINARY_DIR}/packages/changelog.gz DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/mesh
    COMPONENT program EXCLUDE_FROM_ALL)
file(WRITE ${CMAKE_BINARY_DIR}/packages/triggers "activate-noawait ldconfig\n")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA ${CMAKE_BINARY_DIR}/packages/triggers)
foreach(script postinst prerm postrm)
    configure_file(${PROJECT_SOURCE_DIR}/scripts/package/debian/${script}.sh ${CMAKE_BINARY_DIR}/packages/${script} COPYONLY)
    list(APPEND CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_EXTRA ${CMAKE_BINARY_DIR}/packages/${script})
endforeach()
install(DIRECTORY DESTINATION /etc/mesh COMPONENT program EXCLUDE_FROM_ALL)
# dpkg-shlibdeps does not see the libraries that are loaded at first use. passwd has useradd.
set(CPACK_DEBIAN_PROGRAM_PACKAGE_DEPENDS "libpq5 (>= 14), libcurl4 (>= 7.76), passwd")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_RECOMMENDS "ca-certificates, tzdata")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS tzdata)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SUGGESTS "libpq5, libcurl4")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS # Requires.private of mesh.pc
    "${libraries} (= ${PROJECT_VERSION}-${revision}), libuv1-dev, libssl-dev, libc-ares-dev, libsqlite3-dev")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SUGGESTS mesh)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SHLIBDEPS OFF)
include(CPack)
