# Compiler flags: those of every target, those of each preset, and the hardening of release builds.
include(CheckCCompilerFlag)
include(CheckPIESupported)
check_pie_supported(LANGUAGES ${languages})
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# Without CMake's -DNDEBUG: the asserts here are cheap, and stay on in what ships and under the sanitizers. -O3 is 4 % of a
# call. Names and lines are enough for backtraces, profiles and reports, and take a fifth less time
# to compile than all that a debugger wants: the preset debug has that.
set(optimise "-O3 -g1")
if(MESH_SANITIZE STREQUAL "thread") # clang's -O1 compiles five times as long; only the busy units get it: units.cmake
    set(optimise "-O0 -g1")
elseif(MESH_SANITIZE) # gcc's -O1 compiles twice as long; the tests take 6 % longer without it
    set(optimise "-Og -g1")
endif()
# To optimise all of the library takes longer than the fuzz targets run. Without that some need twice the time for an
# input, so `make fuzz` searches longer; to look through the coverage of all that is linked would cost most, and each has
# only the functions that it reaches.
if(MESH_FUZZ)
    set(optimise "-O0 -g1 -ffunction-sections -fdata-sections -fsanitize-address-globals-dead-stripping")
endif()
set(CMAKE_C_FLAGS_RELWITHDEBINFO "${optimise}")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "${optimise}")

add_library(mesh_flags INTERFACE)
target_compile_definitions(mesh_flags INTERFACE _GNU_SOURCE)
target_compile_options(mesh_flags INTERFACE -Wall -Wextra -Wconversion -Wshadow -Wundef -Wformat=2 -Wformat-security
    -Wvla $<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes -Wmissing-prototypes>
    -fno-omit-frame-pointer -fno-strict-aliasing)
# gcc 11 compares the bound of an array parameter with the size of the argument before it, and reports false overflows.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS 12)
    target_compile_options(mesh_flags INTERFACE -Wno-stringop-overflow)
endif()

# mesh_is_tested(OUT LANGUAGE): whether scripts/check/tested.sh lists the compiler of that language.
function(mesh_is_tested out language)
    set(compiler ${CMAKE_${language}_COMPILER_ID})
    string(REPLACE GNU gcc compiler ${compiler})
    string(TOLOWER ${compiler} compiler)
    set(version ${CMAKE_${language}_COMPILER_VERSION})
    execute_process(COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../scripts/check/tested.sh ${compiler} ${version}
        RESULT_VARIABLE status OUTPUT_QUIET ERROR_QUIET)
    string(COMPARE EQUAL "${status}" 0 tested)
    if(NOT tested)
        message(STATUS "Warnings are not errors in ${language}: ${compiler} ${version} is not a tested compiler")
    endif()
    set(${out} ${tested} PARENT_SCOPE)
endfunction()

foreach(language ${languages})
    set(werror ${MESH_WERROR})
    if(MESH_WERROR STREQUAL "TESTED")
        mesh_is_tested(werror ${language})
    endif()
    if(werror)
        target_compile_options(mesh_flags INTERFACE $<$<COMPILE_LANGUAGE:${language}>:-Werror>)
    endif()
endforeach()

if(MESH_SANITIZE STREQUAL "address")
    set(sanitize -fsanitize=address,undefined -fno-sanitize-recover=all)
elseif(MESH_SANITIZE STREQUAL "thread")
    set(sanitize -fsanitize=thread)
elseif(NOT MESH_SANITIZE STREQUAL "")
    message(FATAL_ERROR "MESH_SANITIZE is '${MESH_SANITIZE}': expected empty, address or thread")
endif()
if(MESH_FUZZ)
    list(APPEND sanitize -fsanitize=fuzzer-no-link)
endif()
if(MESH_SANITIZE)
    target_compile_definitions(mesh_flags INTERFACE MESH_PERTURB) # src/base/util/threads/perturb.h
    # Else each use of a thread-local variable is a call, which the sanitizers intercept.
    target_compile_options(mesh_flags INTERFACE -ftls-model=initial-exec)
endif()
target_compile_options(mesh_flags INTERFACE ${sanitize})
target_link_options(mesh_flags INTERFACE ${sanitize})

# Line counts for scripts/test/coverage.sh. The counters are in a mapped file (%c), so a program that crashes or is killed loses
# none. All processes of a program or library share one file (%m). Updates are atomic because the count of an `else` is
# computed as a difference, and a lost update would make it look reached. With __STRICT_ANSI__, glibc's assert has a form
# after which clang 14 reports the next line as unreached.
if(MESH_COVERAGE)
    set(CMAKE_C_FLAGS_DEBUG -g1)
    set(count -fprofile-instr-generate=${CMAKE_BINARY_DIR}/counts/%c%m.profraw)
    target_compile_options(mesh_flags INTERFACE ${count} -fcoverage-mapping -fprofile-update=atomic
        "SHELL:-mllvm -runtime-counter-relocation" $<$<COMPILE_LANGUAGE:C>:-U__STRICT_ANSI__>)
    target_link_options(mesh_flags INTERFACE ${count})
endif()

# Programs that do not ship are linked by lld, where it is there: a third of the time, 600 times in `make test-all`.
# `make test` does not install it, but gold is as fast, and a part of Debian 12's binutils.
find_program(MESH_LLD ld.lld)
find_program(MESH_GOLD ld.gold)
mark_as_advanced(MESH_LLD MESH_GOLD)
add_library(mesh_quick_link INTERFACE)
if(MESH_LLD AND NOT CMAKE_CROSSCOMPILING)
    target_link_options(mesh_quick_link INTERFACE -fuse-ld=lld -Wl,--threads=1) # as many links run side by side
elseif(MESH_GOLD AND MESH_PRESET STREQUAL "asan" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_link_options(mesh_quick_link INTERFACE -fuse-ld=gold)
endif()
if(MESH_SANITIZE)
    target_link_libraries(mesh_flags INTERFACE mesh_quick_link)
endif()

# Adds a flag to every target if the compiler knows it.
function(mesh_harden flag)
    string(MAKE_C_IDENTIFIER "MESH_HAS${flag}" known)
    set(CMAKE_REQUIRED_FLAGS -Werror)
    set(CMAKE_REQUIRED_QUIET ON)
    check_c_compiler_flag(${flag} ${known})
    if(${known})
        target_compile_options(mesh_flags INTERFACE ${flag})
    endif()
endfunction()

# Hardening of optimised builds without sanitizers (fortified calls would go round the sanitizers' own checks): the flags
# of the OpenSSF's Compiler Options Hardening Guide for C and C++, as far as the compiler knows them.
#
# -fstack-protector-strong: every thread has the same canary, so a coroutine may return on another thread than the one
# it was entered on; it cost 0.7 ns on a copy, an encode and an enqueue of 12.3 ns together.
# -fstack-clash-protection: a large frame touches its pages in order and so meets the guard of a coroutine stack.
# -fcf-protection=branch: the switch between stacks has its landing pad (src/base/containers/switch_x86_64.h). Not =full, and so
# not what some distributions' compilers do unasked: a shadow stack does not follow a switch between stacks.
# It, -fno-delete-null-pointer-checks and -fno-strict-overflow cost a local call nothing: 239 ns of processor time with
# them, 245 without (least of 20 runs, interleaved).
#
# Not here, of that guide:
# -ftrivial-auto-var-init=zero: a local call takes 282 ns with it, measured in the same way; the sanitizers and the
#   analyser look for what is read before it is written.
# -mbranch-protection=standard (aarch64): the stack reports read return addresses from the frames, where it signs them.
# -Wl,-z,nodlopen: plugins of other languages load the library in this way.
# -fexceptions: no C++ exception may pass through a handler, and no thread is cancelled.
# -D_GLIBCXX_ASSERTIONS: there is no C++ in the library.
if(NOT MESH_SANITIZE AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    set(fortify 3)
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS 12)
        set(fortify 2)
    endif()
    target_compile_options(mesh_flags INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=${fortify})
    foreach(flag -fstack-protector-strong -fstack-clash-protection -fcf-protection=branch -fstrict-flex-arrays=3
            -fno-delete-null-pointer-checks -fno-strict-overflow -Wtrampolines -Wbidi-chars=any)
        mesh_harden(${flag})
    endforeach()
    target_link_options(mesh_flags INTERFACE -Wl,-z,relro,-z,now,-z,noexecstack,--as-needed,--no-copy-dt-needed-entries)
endif()

# A mesh_term is passed by value, in memory: tuned for an average processor, compilers copy it there by 16 bytes at once
# right after they have written its fields one by one. A processor cannot forward that from its stores, and waits until
# they have reached the cache. Tuned for processors that are slow at such copies, gcc copies by 8 bytes: 7 % of a call.
# The instructions stay those of any x86-64. With that tuning gcc would clear and copy structs by
# `rep stos` and `rep movs`, which are slow to start: 3 % of a remote call. And it would
# still join the copies of neighbouring fields into one of 16 bytes.
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND NOT MESH_SANITIZE AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_compile_options(mesh_flags INTERFACE -mtune=core2 $<$<COMPILE_LANG_AND_ID:C,GNU>:-mstringop-strategy=libcall -fno-tree-slp-vectorize>)
endif()
