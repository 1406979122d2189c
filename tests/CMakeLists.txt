# Every test is named PRESET.LABEL.NAME, so that one ctest run over all presets tells them apart.
#
# Labels: unit (one module), property (generated input against a model), sim (the cluster logic of many nodes on a
# logical clock), stress (threads, many turns), system (several nodes or programs, real sockets, a real erl), chaos
# (real clusters under injected faults; tests/chaos), fuzz (a fuzz target over its corpus), docs (code in README.md
# and docs/), layers (the sources themselves: includes, headers, exports, format), install (installed files, packages,
# manual pages).
#
# Tests labelled chaos, docs, layers and install run in the release preset only; mesh_test decides for the others.
#
# A further label gives a test's tier: `make test` runs those labelled quick, `make chaos` those labelled slow, and
# `make test-all` the rest.
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET GLOBAL cmocka)

set(support ${CMAKE_CURRENT_SOURCE_DIR}/support)

# Sanitizers stop at the first finding, so that a test cannot pass with one. The quarantine of freed memory is 32 MB: with
# the default of 256 MB a test that frees much spends its time in page faults. The BEAM's schedulers do not busy-wait.
# With gcc 12, ASan guesses the bounds of a loaded library's thread-local storage from its address. A wrong guess crashes
# the leak check, which finds that storage without it too, so intercept_tls_get_addr is off.
set(MESH_TEST_ENVIRONMENT
    "ASAN_OPTIONS=quarantine_size_mb=32:detect_leaks=1:detect_stack_use_after_return=1:strict_string_checks=1:check_initialization_order=1:intercept_tls_get_addr=0"
    "UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1"
    "TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1:suppressions=${CMAKE_CURRENT_SOURCE_DIR}/support/tsan.supp"
    "ERL_FLAGS=+sbwt none +sbwtdcpu none +sbwtdio none")
set(MESH_TEST_ENVIRONMENT ${MESH_TEST_ENVIRONMENT} PARENT_SCOPE) # for the tests of examples/, bench/ and tests/chaos/

# Tests that take long in wall time. In a fresh build ctest knows no durations, and would start them too late.
set(MESH_TESTS_FIRST "^(chaos|stress|install|sim)\\.|^layers\\.(tidy|headers|format|cpp_refused)$|^property\\.(answered|product)$"
    "^docs\\.(snippets_selftest|docs_cpp|docs_elixir)$|^system\\.(.*_beam|mesh_peer)$|^unit\\.store_(failover|postgres|size)$")
list(JOIN MESH_TESTS_FIRST "|" MESH_TESTS_FIRST)
set(MESH_TESTS_FIRST ${MESH_TESTS_FIRST} PARENT_SCOPE)

add_custom_target(quick_tests) # what `make test` builds
add_custom_target(slow_tests) # the programs of the long tests, and of the slow ones, which `all` omits
add_custom_target(no_tests) # makes scripts/build.sh configure the tests without building one

# mesh_add_test(LABEL NAME COMMAND… [OPTION…]): any command as a test. Its timeout is for what hangs: half an hour,
# however little a test takes when nothing else runs. The exit status 77 means that it was skipped.
#   QUICK           `make test` runs it, in asan. It needs only the build's packages, and no deadline decides it.
#   SLOW_IN preset… In these presets it is costly or sensitive to timing, and left to `make chaos`. Another preset or
#                   a smaller test must check the same code. ThreadSanitizer keeps the stress tests, and a test of each
#                   kind of thread and of each handshake in docs/internals/threads.md.
#   LABELS label…   Further labels.
#
# System, stress and chaos tests, and unit tests of connected nodes, run under workers.sh, which chooses their number of
# workers. The exceptions start no node, or choose for themselves. Other tests keep the number they were written for.
function(mesh_add_test label name command)
    cmake_parse_arguments(arg "QUICK" "" "LABELS;SLOW_IN" ${ARGN})
    set(test ${MESH_PRESET}.${label}.${name})
    if(MESH_PRESET IN_LIST arg_SLOW_IN OR "long" IN_LIST arg_LABELS)
        string(REGEX MATCHALL "TARGET_FILE:[^>]+" programs "${arg_UNPARSED_ARGUMENTS}")
        list(TRANSFORM programs REPLACE "TARGET_FILE:" "")
        if(TARGET ${command})
            list(APPEND programs ${command})
        endif()
        add_dependencies(slow_tests mesh ${programs})
    endif()
    set(varies "^(system|stress|chaos)\\.|^unit\\.(example_bank|join.*|distribution_net.*)$")
    set(exceptions "^system\\.(discovery_.*|distribution_(erl|services|epmd_io)|cli_usage|smoke)$|^chaos\\.brief_")
    if("${label}.${name}" MATCHES "${varies}" AND NOT "${label}.${name}" MATCHES "${exceptions}")
        if(TARGET ${command})
            set(command ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${command}>)
        endif()
        list(PREPEND command ${PROJECT_SOURCE_DIR}/tests/support/workers.sh ${test})
        set_property(GLOBAL APPEND PROPERTY MESH_TESTS_WITH_WORKERS ${test})
    elseif(NOT label STREQUAL "chaos")
        list(APPEND MESH_TEST_ENVIRONMENT MESH_TEST_WORKERS=)
    endif()
    set(labels ${label} ${arg_LABELS})
    if(MESH_PRESET IN_LIST arg_SLOW_IN)
        list(APPEND labels slow)
    elseif(arg_QUICK AND MESH_PRESET STREQUAL "asan")
        list(APPEND labels quick)
    endif()
    add_test(NAME ${test} COMMAND ${command} ${arg_UNPARSED_ARGUMENTS})
    set_tests_properties(${test} PROPERTIES LABELS "${labels}" TIMEOUT 1800 SKIP_RETURN_CODE 77
        ENVIRONMENT "${MESH_TEST_ENVIRONMENT};MESH_TEST_NAME=${test}" # support/reaper.c
        FIXTURES_REQUIRED signals) # scripts/test.sh
    if("${label}.${name}" MATCHES "${MESH_TESTS_FIRST}")
        set_tests_properties(${test} PROPERTIES COST 30)
    endif()
endfunction()

# mesh_compile_test(TARGET): the compiler options of test code.
function(mesh_compile_test target)
    target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
    target_compile_definitions(${target} PRIVATE MESH_VECTORS="${PROJECT_SOURCE_DIR}/tests/support/vectors"
        MESH_TESTS="${PROJECT_SOURCE_DIR}/tests")
    # Tests run for less time than optimising them would take. gcc's estimates for snprintf need the optimiser, and so do
    # glibc's fortified functions, whose headers warn without it.
    target_compile_options(${target} PRIVATE -O0 -Wno-cpp $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)
    if(MESH_SANITIZE STREQUAL "address") # the same checks as calls: C++ compiles a sixth faster
        target_compile_options(${target} PRIVATE
            $<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=asan-instrumentation-with-call-threshold=0>)
    endif()
endfunction()

# mesh_test_library(TARGET KIND FILE…): code that tests share. The program chooses which form of Mesh it links.
function(mesh_test_library target kind)
    add_library(${target} ${kind} EXCLUDE_FROM_ALL ${ARGN})
    target_include_directories(${target} PRIVATE $<TARGET_PROPERTY:mesh_static,INTERFACE_INCLUDE_DIRECTORIES>)
    target_link_libraries(${target} PRIVATE mesh_flags PkgConfig::CMOCKA)
    mesh_compile_test(${target})
endfunction()

# mesh_helper(OUT FILE): the object of a source file that tests share, compiled once for all of them.
function(mesh_helper out file)
    get_filename_component(path ${file} ABSOLUTE)
    file(RELATIVE_PATH name ${PROJECT_SOURCE_DIR} ${path})
    string(MAKE_C_IDENTIFIER "with_${name}" helper)
    if(NOT TARGET ${helper})
        mesh_test_library(${helper} OBJECT ${path})
    endif()
    set(${out} $<TARGET_OBJECTS:${helper}> PARENT_SCOPE)
endfunction()

# mesh_test(LABEL NAME FILE [HELPER…] [OPTION…]): one cmocka program and its ctest entry. By default it runs in release,
# asan and tsan. Of the unit tests, release runs only those whose code is sensitive to the optimiser (atomics, stack
# switching); its system and chaos tests cover the layers above. The presets debug and coverage run every program, and
# aarch64 all but the RELEASE_ONLY ones.
#   DETERMINISTIC   It starts no concurrent thread or child, opens no socket, never sleeps, and does not depend on the
#                   real clock. `make test` runs it, in asan only. deterministic.c aborts it if it breaks the rule.
#   ONE_THREAD      It starts no thread, so it runs in asan only. one_thread.c aborts it if it does start one.
#   UNTIMED         No deadline decides it, so `make chaos` runs it at idle priority. Both options above imply it.
#   RELEASE_TOO     With DETERMINISTIC or ONE_THREAD: it runs in release as well, which plays more seeds in that time.
#   COSTLY          With DETERMINISTIC: it takes several seconds to compile or run, and is left to `make test-all`.
#   RELEASE_ONLY    It needs a real BEAM, or cannot run under a sanitizer or an emulator. Such system tests also get the
#                   label beam, by which scripts/test/newer-otp.sh finds them.
#   NOT_UNDER name  It is slow under that sanitizer (address or thread), and other tests cover the same code there.
#   STATIC          It links the static library, which WRAP needs for the library's own calls.
#   WRAP function…  It replaces these functions with its own __wrap_FUNCTION.
#   REFUSES         It makes allocations fail (refuse.h). Implies STATIC.
#   LIBRARIES lib…  It links these, besides Mesh and the archive of support/.
#   SLOW_IN is that of mesh_add_test. A preset after SLOW_IN runs it whatever the other options say.
# A preset that does not run the program still has its target. A program with a long form (rounds.h) also gets the label
# long, by which `make chaos` finds it.
function(mesh_test label name file)
    cmake_parse_arguments(arg "DETERMINISTIC;COSTLY;ONE_THREAD;UNTIMED;RELEASE_TOO;RELEASE_ONLY;STATIC;REFUSES"
        "NOT_UNDER" "WRAP;LIBRARIES;SLOW_IN" ${ARGN})
    set(skipping fuzz)
    if(arg_RELEASE_ONLY)
        list(APPEND skipping asan tsan aarch64)
    elseif((arg_DETERMINISTIC OR arg_ONE_THREAD) AND NOT arg_RELEASE_TOO)
        list(APPEND skipping release)
    elseif(label STREQUAL "unit" AND NOT name MATCHES "^(base|containers|runtime|api)_")
        list(APPEND skipping release)
    endif()
    if(arg_NOT_UNDER STREQUAL "address")
        list(APPEND skipping asan)
    endif()
    if(arg_NOT_UNDER STREQUAL "thread" OR arg_DETERMINISTIC OR arg_ONE_THREAD)
        list(APPEND skipping tsan)
    endif()

    set(helpers ${arg_UNPARSED_ARGUMENTS})
    if(arg_DETERMINISTIC AND NOT MESH_SANITIZE STREQUAL "thread") # ThreadSanitizer needs its own pthread_create
        list(APPEND helpers ${PROJECT_SOURCE_DIR}/tests/support/deterministic.c)
    elseif(arg_ONE_THREAD)
        list(APPEND helpers ${PROJECT_SOURCE_DIR}/tests/support/one_thread.c)
    endif()
    if(arg_REFUSES)
        list(APPEND helpers ${PROJECT_SOURCE_DIR}/tests/support/refuse.c)
        list(APPEND arg_WRAP malloc calloc realloc must_calloc slab_get slab_array_get)
    endif()
    set(library mesh_tested)
    if(arg_STATIC OR arg_REFUSES)
        set(library mesh_static)
    endif()
    set(target ${label}_${name})
    add_executable(${target} EXCLUDE_FROM_ALL ${file})
    foreach(helper ${helpers})
        mesh_helper(objects ${helper})
        target_sources(${target} PRIVATE ${objects})
    endforeach()
    target_link_libraries(${target} PRIVATE test_support ${arg_LIBRARIES} ${library} mesh_flags mesh_quick_link
        PkgConfig::CMOCKA)
    list(TRANSFORM arg_WRAP PREPEND -Wl,--wrap=)
    target_link_options(${target} PRIVATE ${arg_WRAP})
    mesh_compile_test(${target})
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    if(NOT MESH_PRESET IN_LIST arg_SLOW_IN)
        if(MESH_PRESET IN_LIST skipping)
            return()
        endif()
        set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL OFF)
    endif()

    set(options SLOW_IN ${arg_SLOW_IN})
    if(arg_DETERMINISTIC AND NOT arg_COSTLY)
        add_dependencies(quick_tests ${target})
        list(APPEND options QUICK)
    endif()
    if(arg_RELEASE_ONLY AND label STREQUAL "system")
        list(APPEND options LABELS beam)
    endif()
    if(arg_DETERMINISTIC OR arg_ONE_THREAD OR arg_UNTIMED)
        list(APPEND options LABELS untimed)
    endif()
    file(STRINGS ${file} repeats REGEX "(rounds_[a-z]+|random_seeds|testbed_run_seeds)\\(")
    if(repeats)
        list(APPEND options LABELS long)
    endif()
    mesh_add_test(${label} ${name} ${target} ${options})
endfunction()

add_subdirectory(support)
if(MESH_FUZZ OR MESH_COVERAGE)
    add_subdirectory(fuzz)
endif()
if(MESH_FUZZ)
    return()
endif()

add_subdirectory(project/signals)
foreach(part base store cluster actor net node gateway cli)
    add_subdirectory(unit/${part})
endforeach()
add_subdirectory(simulated/changes)
add_subdirectory(simulated/endings)
add_subdirectory(simulated/kit)
add_subdirectory(simulated/sim)
add_subdirectory(simulated/property)
add_subdirectory(stress)
add_subdirectory(system)
add_subdirectory(project/checks)
if(MESH_PRESET STREQUAL "release")
    add_subdirectory(project/install)
    add_subdirectory(project/previous)
endif()
