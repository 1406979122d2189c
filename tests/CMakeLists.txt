# Every test is named PRESET.LABEL.NAME, so that one ctest run over all presets tells them apart.
#
# Labels: unit (one module), property (generated input against a model), sim (the cluster logic of many nodes on a
# logical clock), stress (threads, many turns), system (several nodes or programs, real sockets, a real erl), chaos
# (clusters of programs that are broken; tests/chaos), fuzz (a fuzz target over its kept inputs), docs (code in README.md
# and docs/), layers (the sources themselves: includes, headers, exports, format), install (what is installed, packages,
# manual pages).
#
# All but docs, layers and install run in every preset that builds them; what needs a real erl says RELEASE_ONLY, and is built for
# debug as well, where clang-tidy reads it.
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET GLOBAL cmocka)

# What the sanitizers are told. They stop at the first finding, so that a test cannot pass with one. Freed memory is kept
# back up to 32 MB: with the usual 256 MB a test that frees much spends its time in fresh pages.
#
# A BEAM does not spin while it waits.
set(MESH_TEST_ENVIRONMENT
    "ASAN_OPTIONS=quarantine_size_mb=32:detect_leaks=1:detect_stack_use_after_return=1:strict_string_checks=1:check_initialization_order=1"
    "UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1"
    "TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1:suppressions=${CMAKE_CURRENT_SOURCE_DIR}/tsan.supp"
    "ERL_FLAGS=+sbwt none +sbwtdcpu none +sbwtdio none")
set(MESH_TEST_ENVIRONMENT ${MESH_TEST_ENVIRONMENT} PARENT_SCOPE) # for the tests of examples/, bench/ and tests/chaos/

# In a fresh build ctest knows no times, and would begin these too late: beside others they wait for a minute or two.
set(MESH_TESTS_FIRST unit.remote_links unit.distribution_atoms stress.cluster system.discovery_beam)

# mesh_add_test(LABEL NAME TIMEOUT COMMAND…): any command as a test. The timeout is for what hangs: half an hour, however
# little a test takes when nothing else runs.
#
# System, stress and chaos tests, and unit tests of connected nodes, run under workers.sh, which chooses their number of
# workers. The exceptions start no node, or choose for themselves. Other tests keep the number they were written for.
function(mesh_add_test label name timeout command)
    set(test ${MESH_PRESET}.${label}.${name})
    set(varies "^(system|stress|chaos)\\.|^unit\\.(example_bank|join.*|distribution_net.*)$")
    set(exceptions "^system\\.(discovery_.*|distribution_(erl|services|epmd_io)|cli_usage)$|^chaos\\.brief$")
    if("${label}.${name}" MATCHES "${varies}" AND NOT "${label}.${name}" MATCHES "${exceptions}")
        if(TARGET ${command})
            set(command ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${command}>)
        endif()
        list(PREPEND command ${PROJECT_SOURCE_DIR}/tests/workers.sh ${test})
        set_property(GLOBAL APPEND PROPERTY MESH_TESTS_WITH_WORKERS ${test})
    elseif(NOT label STREQUAL "chaos")
        list(APPEND MESH_TEST_ENVIRONMENT MESH_TEST_WORKERS=)
    endif()
    add_test(NAME ${test} COMMAND ${command} ${ARGN})
    set_tests_properties(${test} PROPERTIES LABELS ${label} TIMEOUT ${timeout}
        ENVIRONMENT "${MESH_TEST_ENVIRONMENT}")
    if("${label}.${name}" IN_LIST MESH_TESTS_FIRST)
        set_tests_properties(${test} PROPERTIES COST 30)
    endif()
endfunction()

# mesh_compile_test(TARGET LABEL): how the code of tests is compiled.
function(mesh_compile_test target label)
    target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
    target_compile_definitions(${target} PRIVATE MESH_VECTORS="${PROJECT_SOURCE_DIR}/tests/vectors"
        MESH_TESTS="${PROJECT_SOURCE_DIR}/tests")
    # Most run for less time than they would take to be optimised. gcc's guesses about snprintf need the optimiser, and so
    # do the checked functions of glibc, which warns that they are missing.
    target_compile_options(${target} PRIVATE $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)
    if(NOT label MATCHES "^(sim|property)$" AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
        target_compile_options(${target} PRIVATE -O0 -Wno-cpp)
    endif()
endfunction()

# mesh_helper(OUT LABEL FILE): the object of a file that tests share. It is compiled once for all tests of a label:
# unit/api/agent.c is in 48.
function(mesh_helper out label file)
    get_filename_component(path ${file} ABSOLUTE)
    file(RELATIVE_PATH name ${PROJECT_SOURCE_DIR} ${path})
    string(MAKE_C_IDENTIFIER "${label}_with_${name}" helper)
    if(NOT TARGET ${helper})
        add_library(${helper} OBJECT EXCLUDE_FROM_ALL ${path})
        target_link_libraries(${helper} PRIVATE mesh_tested mesh_flags PkgConfig::CMOCKA)
        mesh_compile_test(${helper} ${label})
    endif()
    set(${out} $<TARGET_OBJECTS:${helper}> PARENT_SCOPE)
endfunction()

# mesh_test(LABEL NAME FILE [HELPER…] [TIMEOUT seconds] [RELEASE_ONLY] [NOT_UNDER sanitizer] [STATIC]): one cmocka program,
# one ctest entry. RELEASE_ONLY system tests have the label beam as well, by which scripts/test-newer-otp.sh finds them.
# NOT_UNDER: it has one thread, or it takes long there and another test goes the same ways. STATIC: the library's own calls
# of some function are to be replaced (--wrap), so it is linked as objects.
function(mesh_test label name file)
    cmake_parse_arguments(arg "RELEASE_ONLY;STATIC" "TIMEOUT;NOT_UNDER" "" ${ARGN})
    if(arg_RELEASE_ONLY AND NOT MESH_PRESET MATCHES "^(release|debug)$")
        return()
    endif()
    if(arg_NOT_UNDER AND MESH_SANITIZE STREQUAL arg_NOT_UNDER)
        return()
    endif()
    if(NOT arg_TIMEOUT)
        set(arg_TIMEOUT 1800)
    endif()
    set(target ${label}_${name})
    add_executable(${target} ${file})
    foreach(shared ${arg_UNPARSED_ARGUMENTS})
        mesh_helper(objects ${label} ${shared})
        target_sources(${target} PRIVATE ${objects})
    endforeach()
    target_link_libraries(${target} PRIVATE $<IF:$<BOOL:${arg_STATIC}>,mesh_static,mesh_tested> mesh_flags
        mesh_quick_link PkgConfig::CMOCKA)
    mesh_compile_test(${target} ${label})
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests EXCLUDE_FROM_ALL OFF)
    mesh_add_test(${label} ${name} ${arg_TIMEOUT} ${target})
    if(arg_RELEASE_ONLY AND label STREQUAL "system")
        set_tests_properties(${MESH_PRESET}.${label}.${name} PROPERTIES LABELS "${label};beam")
    endif()
endfunction()

if(MESH_FUZZ)
    add_subdirectory(fuzz)
    return()
endif()

add_subdirectory(unit)
add_subdirectory(sim)
add_subdirectory(property)
add_subdirectory(stress)
add_subdirectory(system)
if(MESH_PRESET STREQUAL "release")
    add_subdirectory(checks)
    add_subdirectory(install)
    add_subdirectory(monitoring)
endif()
