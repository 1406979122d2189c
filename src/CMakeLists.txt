# One set of objects, two libraries. Tests link the static one and so reach internal functions.
#
# The sources are compiled in a few units (cmake/units.cmake), so every name at file scope must be unique in src/
# (scripts/check/names.sh). The preset debug compiles each file by itself, which suits tools and small edits.
include(${PROJECT_SOURCE_DIR}/cmake/units.cmake)
add_library(mesh_objects OBJECT)
set(together ON)
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND PROJECT_IS_TOP_LEVEL)
    set(together OFF)
endif()
set_target_properties(mesh_objects PROPERTIES UNITY_BUILD ${together} UNITY_BUILD_MODE GROUP)
foreach(unit ${MESH_UNITS})
    mesh_level(level ${MESH_UNIT_LEVEL_${unit}})
    set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/mesh_objects.dir/Unity/unity_${unit}_c.c
        PROPERTIES COMPILE_OPTIONS "${level}")
endforeach()

# clang takes functions that are inline, and external by their header (base/util/hot_path.h), for inline definitions of C99.
target_compile_options(mesh_objects PRIVATE $<$<C_COMPILER_ID:Clang>:-Wno-static-in-inline>)

# mesh_sources(FILE…): files of the folder it is called in.
function(mesh_sources)
    target_sources(mesh_objects PRIVATE ${ARGN})
    foreach(file ${ARGN})
        mesh_unit_of(unit ${file})
        set_source_files_properties(${file} TARGET_DIRECTORY mesh_objects PROPERTIES UNITY_GROUP ${unit})
    endforeach()
endfunction()

# mesh_helper_sources(FILE…): like mesh_sources, for stateless helpers. libmesh hides their symbols, so libmesh-gateway
# links a copy of its own.
add_library(mesh_helpers OBJECT)
target_include_directories(mesh_helpers PRIVATE ${PROJECT_SOURCE_DIR}/include ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(mesh_helpers PRIVATE mesh_flags)
set_target_properties(mesh_helpers PROPERTIES C_VISIBILITY_PRESET hidden)
function(mesh_helper_sources)
    mesh_sources(${ARGN})
    target_sources(mesh_helpers PRIVATE ${ARGN})
endfunction()

# mesh_unit(TARGET): compiles a library of the programs as one unit.
function(mesh_unit target)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ${together} UNITY_BUILD_BATCH_SIZE 0)
endfunction()
mesh_unit(mesh_helpers)

target_include_directories(mesh_objects PUBLIC ${PROJECT_SOURCE_DIR}/include PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(mesh_objects PRIVATE MESH_BUILDING
    CARES_NO_DEPRECATED) # what is used of c-ares is in all its versions
# cmake/archive.cmake, the files of pkg-config and cmake/packages.cmake list these too.
set(needed PkgConfig::UV PkgConfig::SSL PkgConfig::CARES PkgConfig::SQLITE3 Threads::Threads ${CMAKE_DL_LIBS} m)
target_link_libraries(mesh_objects PRIVATE mesh_flags PUBLIC ${needed})

# From the lowest part up: scripts/check/layers.sh has the rule.
add_subdirectory(base/util)
add_subdirectory(base/term)
add_subdirectory(base/placement)
add_subdirectory(base/containers)
add_subdirectory(base/json)
add_subdirectory(base/schema)
add_subdirectory(base/web)
add_subdirectory(base/calendar)
add_subdirectory(store)
add_subdirectory(cluster/shards)
add_subdirectory(cluster/elixir)
add_subdirectory(actor/loader)
add_subdirectory(actor/trace)
add_subdirectory(actor/runtime)
add_subdirectory(actor/state)
add_subdirectory(actor/durable)
add_subdirectory(actor/fetch)
add_subdirectory(actor/supervisor)
add_subdirectory(actor/live)
add_subdirectory(actor/inspect)
add_subdirectory(net/distribution)
add_subdirectory(net/otp)
add_subdirectory(net/discovery)
add_subdirectory(net/remote)
add_subdirectory(net/groups)
add_subdirectory(node/core)
add_subdirectory(node/storage)
add_subdirectory(node/beam)
add_subdirectory(node/assembly)
add_subdirectory(node/dump)
add_subdirectory(node/admin)
add_subdirectory(node/beam_tools)
add_subdirectory(node/transport)
add_subdirectory(node/otp)
add_subdirectory(node/testkit)
add_subdirectory(node/api)

add_library(mesh_static STATIC $<TARGET_OBJECTS:mesh_objects>)
set_target_properties(mesh_static PROPERTIES OUTPUT_NAME mesh)
add_library(mesh_shared SHARED $<TARGET_OBJECTS:mesh_objects>)
set_target_properties(mesh_shared PROPERTIES OUTPUT_NAME mesh)
mesh_export(mesh_shared)
target_link_options(mesh_shared PRIVATE -Wl,-z,nodelete) # the thread of a host lookup may outlive its node
target_link_libraries(mesh_static PUBLIC ${needed} PRIVATE mesh_flags)
target_link_libraries(mesh_shared PRIVATE ${needed} mesh_flags) # public headers include nothing of theirs
target_include_directories(mesh_static PUBLIC ${PROJECT_SOURCE_DIR}/include)

# What tests link: what ships, where that is what is built. Under sanitizers and for debug it is a shared library with all
# symbols: 200 programs are linked in no time, and not again when the library has changed.
if(MESH_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
    add_library(mesh_whole SHARED EXCLUDE_FROM_ALL $<TARGET_OBJECTS:mesh_objects>)
    target_link_options(mesh_whole PRIVATE -Wl,-Bsymbolic-functions) # a test may have a function of the same name
    target_link_libraries(mesh_whole PUBLIC ${needed} PRIVATE mesh_flags)
    target_include_directories(mesh_whole PUBLIC ${PROJECT_SOURCE_DIR}/include)
    add_library(mesh_tested ALIAS mesh_whole)
else()
    add_library(mesh_tested ALIAS mesh_static)
endif()
target_include_directories(mesh_shared PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
if(NOT PROJECT_IS_TOP_LEVEL) # the library is all that another project takes
    return()
endif()

add_subdirectory(gateway)
add_subdirectory(cli/shell)
add_subdirectory(cli)
