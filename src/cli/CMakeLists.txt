# The `mesh` program. It is made of the library's objects and exports the public functions, so that the modules that it
# loads find them; only it needs libyaml and libedit. Everything but main.c is a library of its own, for the tests.
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)

# Terminals: also for the benchmarks and the demo.
add_library(mesh_terminal STATIC terminal.c)
target_include_directories(mesh_terminal PUBLIC ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mesh_terminal PRIVATE mesh_flags)

# What `mesh new` writes.
include(${PROJECT_SOURCE_DIR}/cmake/embed.cmake)
set(templates ${CMAKE_CURRENT_SOURCE_DIR}/templates)
mesh_embed(${CMAKE_CURRENT_BINARY_DIR}/templates.c cli/templates.h
    template_module=${templates}/module.c
    template_test=${templates}/module_test.c
    template_makefile=${templates}/Makefile
    template_readme=${templates}/README.md
    template_elixir=${templates}/elixir.md
    template_gitignore=${templates}/gitignore)

add_library(mesh_cli STATIC
    args.c
    ask.c
    backup.c
    beside.c
    busy.c
    call.c
    capabilities.c
    certificate.c
    certificates.c
    check_config.c
    columns.c
    config.c
    dashboard.c
    drain.c
    editor.c
    ending.c
    epmd.c
    flags.c
    forget.c
    forms.c
    history.c
    hosts.c
    identity.c
    ids.c
    interrupt.c
    items.c
    latency.c
    known.c
    manual.c
    new.c
    nodes.c
    notes.c
    notify.c
    paths.c
    picture.c
    ps.c
    reach.c
    rescue.c
    resolve.c
    ring.c
    run.c
    screen.c
    setting_rows.c
    settings.c
    shell.c
    show.c
    signals.c
    spelling.c
    start.c
    stats.c
    tables.c
    top.c
    variables.c
    verb.c
    view.c
    words.c
    ${CMAKE_CURRENT_BINARY_DIR}/templates.c)
mesh_unit(mesh_cli)
target_include_directories(mesh_cli PUBLIC ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(mesh_cli PUBLIC mesh_terminal mesh_http mesh_shell PkgConfig::YAML PkgConfig::EDIT PkgConfig::SSL PRIVATE mesh_flags)

add_executable(mesh main.c $<TARGET_OBJECTS:mesh_objects>)
target_compile_definitions(mesh PRIVATE MESH_VERSION="${PROJECT_VERSION}")
target_link_libraries(mesh PRIVATE mesh_cli mesh_flags PkgConfig::UV PkgConfig::SSL PkgConfig::CARES
    Threads::Threads m ${CMAKE_DL_LIBS})
set_target_properties(mesh PROPERTIES ENABLE_EXPORTS ON RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
add_dependencies(programs mesh)
