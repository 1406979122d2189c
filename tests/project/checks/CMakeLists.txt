# Checks of the sources and of the built library (label layers), and of the code in the documents (label docs). They do
# not depend on the sanitizers, so they run in the release preset only, apart from the one that `make test` has.
function(mesh_check name)
    mesh_add_test(layers ${name} ${ARGN})
endfunction()

list(TRANSFORM UV_INCLUDE_DIRS PREPEND -I OUTPUT_VARIABLE uv_includes)
set(scripts ${PROJECT_SOURCE_DIR}/scripts)

mesh_check(includes ${scripts}/check/layers.sh QUICK)
if(NOT MESH_PRESET STREQUAL "release")
    return()
endif()

mesh_check(names ${scripts}/check/names.sh)
mesh_check(tidy ${scripts}/check/tidy.sh --recent 6) # make lint reads all files
mesh_check(includes_selftest ${CMAKE_CURRENT_SOURCE_DIR}/layers_test.sh)
mesh_check(headers ${scripts}/check/headers.sh ${uv_includes} -idirafter ${MESH_LLHTTP_INCLUDE} LABELS long untimed)
mesh_check(abi ${CMAKE_CURRENT_SOURCE_DIR}/abi_test.sh)
mesh_check(c_macros ${CMAKE_CURRENT_SOURCE_DIR}/c_macros_test.sh)
mesh_check(actor_errors ${CMAKE_CURRENT_SOURCE_DIR}/actor_errors_test.py ${PROJECT_SOURCE_DIR}/include gcc clang)
mesh_check(cpp_refused ${CMAKE_CURRENT_SOURCE_DIR}/cpp_refused_test.sh)
mesh_check(exports ${scripts}/check/exports.sh check $<TARGET_FILE:mesh_shared>)
mesh_check(gateway_exports ${scripts}/check/exports.sh check $<TARGET_FILE:mesh_gateway>)
mesh_check(exports_selftest ${CMAKE_CURRENT_SOURCE_DIR}/exports_test.sh)
mesh_check(progress ${CMAKE_CURRENT_SOURCE_DIR}/progress_test.sh ${PROJECT_SOURCE_DIR})
mesh_check(format ${scripts}/check/format.sh --check)
mesh_check(shellcheck ${scripts}/check/shellcheck.sh)
mesh_check(python_types ${scripts}/check/python.sh types)
mesh_check(python_lint ${scripts}/check/python.sh lint)
mesh_check(javascript ${scripts}/check/page.sh)
mesh_check(folder ${CMAKE_CURRENT_SOURCE_DIR}/folder_test.sh)
get_property(with_workers GLOBAL PROPERTY MESH_TESTS_WITH_WORKERS)
mesh_check(workers ${CMAKE_CURRENT_SOURCE_DIR}/workers_test.sh ${with_workers})
mesh_check(deps ${CMAKE_CURRENT_SOURCE_DIR}/deps_test.sh)
mesh_check(runner ${CMAKE_CURRENT_SOURCE_DIR}/runner_test.sh)
mesh_check(devcontainer ${CMAKE_CURRENT_SOURCE_DIR}/devcontainer_test.sh)
mesh_check(toolchain ${CMAKE_CURRENT_SOURCE_DIR}/toolchain_test.sh)
foreach(checker tidy format shellcheck python_types) # skipped with an untested version: scripts/check/tested.sh
    set_tests_properties(${MESH_PRESET}.layers.${checker} PROPERTIES SKIP_REGULAR_EXPRESSION "^skipped: ")
endforeach()

# One test for each document that may hold code. Guides are played in a folder of their own, as their readers would.
set(guides README.md docs/elixir.md docs/http.md docs/live.md docs/operate.md docs/install.md docs/tutorial.md
    docs/stores.md docs/query.md docs/changes.md docs/from-elixir.md)
foreach(library UV SSL CARES)
    get_target_property(of_library PkgConfig::${library} INTERFACE_LINK_LIBRARIES)
    list(APPEND needed_libraries ${of_library})
endforeach()
set(flags -I${PROJECT_SOURCE_DIR}/include $<TARGET_FILE:mesh_static> ${needed_libraries} -pthread -lm)
file(GLOB documents RELATIVE ${PROJECT_SOURCE_DIR} CONFIGURE_DEPENDS
    ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/docs/*.md ${PROJECT_SOURCE_DIR}/docs/*/*.md)
foreach(document ${documents})
    string(REGEX REPLACE "[/.]" "_" name ${document})
    string(REGEX REPLACE "_md$" "" name ${name})
    if(document IN_LIST guides)
        mesh_add_test(docs ${name} ${CMAKE_CURRENT_SOURCE_DIR}/guide_test.sh ${PROJECT_SOURCE_DIR}/${document}
            ${CMAKE_BINARY_DIR}/snippets/${name} ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR} ${flags})
        continue()
    endif()
    mesh_add_test(docs ${name} ${CMAKE_CURRENT_SOURCE_DIR}/document_test.sh ${document}
        ${CMAKE_BINARY_DIR}/snippets/${name} ${flags})
    set_tests_properties(${MESH_PRESET}.docs.${name} PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
endforeach()
mesh_add_test(docs README_cpp ${CMAKE_CURRENT_SOURCE_DIR}/readme_cpp_test.sh ${PROJECT_SOURCE_DIR}/README.md
    ${CMAKE_BINARY_DIR}/snippets/README_cpp ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR} ${flags})
mesh_add_test(docs snippets_selftest ${CMAKE_CURRENT_SOURCE_DIR}/snippets_test.sh ${flags})
mesh_add_test(docs strict ${CMAKE_CURRENT_SOURCE_DIR}/strict_test.sh)
mesh_add_test(docs asserts ${CMAKE_CURRENT_SOURCE_DIR}/asserts_test.sh)
mesh_add_test(docs links ${CMAKE_CURRENT_SOURCE_DIR}/links_test.sh)
mesh_add_test(docs reference ${CMAKE_CURRENT_SOURCE_DIR}/reference_test.sh)
mesh_add_test(docs consistency ${CMAKE_CURRENT_SOURCE_DIR}/consistency_test.sh)
mesh_add_test(docs limits ${CMAKE_CURRENT_SOURCE_DIR}/limits_test.sh)
mesh_add_test(docs log_messages ${CMAKE_CURRENT_SOURCE_DIR}/log_test.sh)
