# Mesh: virtual actors for C and C++.
#
# Built through the presets of CMakePresets.json (release, debug, asan, tsan, fuzz); `make help` lists the commands.
cmake_minimum_required(VERSION 3.22)
file(STRINGS include/mesh/version.h version REGEX "^#define MESH_VERSION_(MAJOR|MINOR|PATCH) ")
list(TRANSFORM version REPLACE ".* " "")
list(JOIN version . version)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS include/mesh/version.h)
project(mesh VERSION ${version} LANGUAGES C DESCRIPTION "Virtual actors for C and C++")
set(languages C)
if(PROJECT_IS_TOP_LEVEL) # only examples, tests and benchmarks are in C++
    enable_language(CXX)
    list(APPEND languages CXX)
endif()

set(MESH_PRESET "release" CACHE STRING "Name of the preset: prefixes the test names")
set(MESH_SANITIZE "" CACHE STRING "Sanitizers of this build: empty, address or thread")
set(MESH_TESTS "AUTO" CACHE STRING "Build the tests: ON, OFF, or AUTO: if cmocka is installed")
option(MESH_FUZZ "Build the libFuzzer targets (clang)" OFF)
option(MESH_COVERAGE "Count the lines that run, for scripts/test/coverage.sh (clang)" OFF)
set(MESH_WERROR "OFF" CACHE STRING "Treat warnings as errors: ON, OFF, or TESTED: with the compilers of scripts/check/tested.sh")

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_VISIBILITY_PRESET hidden)
if(MESH_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
    set(CMAKE_C_VISIBILITY_PRESET default) # tests link a shared library: src/CMakeLists.txt
endif()
if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_LINK_DEPENDS_NO_SHARED ON)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
    set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
endif()

include(CheckIncludeFile)
check_include_file(gnu/libc-version.h MESH_HAS_GLIBC)
if(NOT MESH_HAS_GLIBC)
    message(FATAL_ERROR "Mesh needs Linux with glibc. Other C libraries, such as musl, are not supported.")
endif()
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS 11)
    message(WARNING "Mesh supports gcc 11 or later, and may not compile with ${CMAKE_C_COMPILER_VERSION}.")
endif()

include(cmake/flags.cmake)
include(cmake/exports.cmake)
find_package(Threads REQUIRED)
include(cmake/require.cmake)
mesh_require(UV libuv>=1.42)
mesh_require(SSL libssl libcrypto)
mesh_require(CARES libcares)
mesh_require(SQLITE3 sqlite3>=3.34)
# The build takes only the headers of these three. They are loaded at first use, since linking them would triple the
# cost of a program's start; src/base/web/web_curl.h has another reason for zlib. The loaders, web_curl.c and pq.c,
# require the same versions.
mesh_require(LIBCURL libcurl>=7.76)
mesh_require(LIBZ zlib)
mesh_require(LIBPQ libpq>=14)
target_include_directories(mesh_flags SYSTEM INTERFACE
    ${LIBCURL_INCLUDE_DIRS} ${LIBZ_INCLUDE_DIRS} ${LIBPQ_INCLUDE_DIRS})

if(NOT PROJECT_IS_TOP_LEVEL)
    add_subdirectory(src EXCLUDE_FROM_ALL)
    include(cmake/within.cmake)
    return()
endif()

# One build folder serves `make build` and `make test-all`: whoever wants no tests builds the target `programs`, rather
# than configuring them away, after which ctest would run what an earlier build had left.
if(MESH_TESTS STREQUAL "AUTO")
    pkg_check_modules(CMOCKA QUIET IMPORTED_TARGET cmocka)
    set(MESH_TESTS OFF)
    if(CMOCKA_FOUND)
        set(MESH_TESTS ON)
    endif()
endif()
enable_testing()
add_custom_target(programs) # what is installed, and the examples
include(cmake/module.cmake)

set(unless_fuzzed "")
if(MESH_FUZZ) # the targets, and what they need
    set(unless_fuzzed EXCLUDE_FROM_ALL)
endif()
add_subdirectory(src ${unless_fuzzed})
add_dependencies(programs mesh_static mesh_shared mesh_gateway)
# The programs have no part in the path of a message, and their tests run for less time than optimising them would take.
if(MESH_SANITIZE)
    set_property(TARGET mesh_cli mesh_shell mesh_http APPEND PROPERTY COMPILE_OPTIONS -O0)
elseif(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
    set_property(TARGET mesh_cli mesh_shell mesh_http APPEND PROPERTY COMPILE_OPTIONS -O2)
endif()
if(NOT MESH_SANITIZE)
    include(cmake/install.cmake)
endif()
if(MESH_TESTS)
    add_subdirectory(tests)
endif()
set(unless_sanitized "")
if(MESH_SANITIZE) # no test there runs the benchmarks or the chaos
    set(unless_sanitized EXCLUDE_FROM_ALL)
endif()
add_subdirectory(examples ${unless_fuzzed})
add_subdirectory(bench ${unless_sanitized})
add_subdirectory(tests/chaos ${unless_sanitized})
