cmake_minimum_required(VERSION 3.22)
project(@NAME@ LANGUAGES C)
find_package(mesh REQUIRED)

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_VISIBILITY_PRESET hidden)
add_compile_options(-Wall -Wextra)

# The module is not linked with libmesh; the program that loads it provides the symbols.
add_library(@NAME@@SUFFIX@ MODULE @NAME@.c)
target_link_libraries(@NAME@@SUFFIX@ PRIVATE mesh::headers)
set_target_properties(@NAME@@SUFFIX@ PROPERTIES PREFIX "" OUTPUT_NAME @NAME@)

# `mesh dev` builds only this target.
add_custom_target(mesh-dev DEPENDS @NAME@@SUFFIX@)

# The test includes @NAME@.c, so list only the module's other sources here.
enable_testing()
add_executable(@NAME@_test @NAME@_test.c)
target_link_libraries(@NAME@_test PRIVATE mesh::mesh)
add_test(NAME @NAME@_test COMMAND @NAME@_test)
