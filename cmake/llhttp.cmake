# The target mesh_llhttp: the system's llhttp 8.1 or later, as a library (Debian 13's libllhttp-dev), or else compiled
# from the system's copy of its sources (Debian 12's node-llhttp). MESH_LLHTTP_INCLUDE is the folder of its header.
pkg_check_modules(LLHTTP QUIET IMPORTED_TARGET libllhttp>=8.1)
if(LLHTTP_FOUND)
    add_library(mesh_llhttp INTERFACE)
    target_link_libraries(mesh_llhttp INTERFACE PkgConfig::LLHTTP)
    set(MESH_LLHTTP_INCLUDE ${LLHTTP_INCLUDEDIR} CACHE INTERNAL "")
    unset(MESH_LLHTTP_SOURCES CACHE)
    return()
endif()

# The sources are the same for every processor, so a cross build takes those of the host.
if(NOT EXISTS "${MESH_LLHTTP_SOURCES}/llhttp.c")
    unset(MESH_LLHTTP_SOURCES CACHE)
endif()
find_path(MESH_LLHTTP_SOURCES llhttp.c PATHS /usr/share/llhttp
    NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH DOC "Folder with llhttp.c, api.c and http.c")
find_path(llhttp_include llhttp.h PATHS ${MESH_LLHTTP_SOURCES}/../include PATH_SUFFIXES llhttp
    NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH NO_CACHE)
if(NOT MESH_LLHTTP_SOURCES OR NOT llhttp_include)
    message(FATAL_ERROR "The HTTP server needs llhttp 8.1 or later. On Debian or Ubuntu, run scripts/deps.sh. \
Elsewhere, install llhttp with its pkg-config file (often llhttp-devel), or set MESH_LLHTTP_SOURCES to the folder src \
of an llhttp release.")
endif()
set(MESH_LLHTTP_INCLUDE ${llhttp_include} CACHE INTERNAL "")

# Only in strict mode does llhttp 8 check the line ends of a chunked body. Its warnings are not ours to correct.
add_library(mesh_llhttp STATIC ${MESH_LLHTTP_SOURCES}/llhttp.c ${MESH_LLHTTP_SOURCES}/api.c ${MESH_LLHTTP_SOURCES}/http.c)
set_target_properties(mesh_llhttp PROPERTIES C_VISIBILITY_PRESET hidden EXPORT_COMPILE_COMMANDS OFF)
target_include_directories(mesh_llhttp SYSTEM PUBLIC ${MESH_LLHTTP_INCLUDE})
target_compile_definitions(mesh_llhttp PUBLIC LLHTTP_STRICT_MODE=1)
target_compile_options(mesh_llhttp PRIVATE -w $<$<CONFIG:RelWithDebInfo>:$<$<NOT:$<BOOL:${MESH_SANITIZE}>>:-O2>>)
if(NOT MESH_SANITIZE) # llhttp calls its callbacks through casts, and takes long to instrument
    target_link_libraries(mesh_llhttp PRIVATE mesh_flags)
endif()
