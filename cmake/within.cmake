# Mesh as a subproject (FetchContent or add_subdirectory): only the library, with the same target names as the installed
# package (mesh::mesh, mesh::static, mesh::headers). Only targets that the parent project links are built.
#
# Like the installed library, it is optimised and keeps its assertions, regardless of the parent's build type.
set(MESH_OPTIMISE "-O3;-g1" CACHE STRING "Flags of the compiler for the library")
mark_as_advanced(MESH_OPTIMISE)
target_compile_options(mesh_objects PRIVATE ${MESH_OPTIMISE} -UNDEBUG)

include(${CMAKE_CURRENT_LIST_DIR}/archive.cmake)
target_include_directories(mesh_archive INTERFACE ${PROJECT_SOURCE_DIR}/include)
target_include_directories(mesh_headers INTERFACE ${PROJECT_SOURCE_DIR}/include)
add_library(mesh::mesh ALIAS mesh_shared)
add_library(mesh::static ALIAS mesh_archive)
add_library(mesh::headers ALIAS mesh_headers)
