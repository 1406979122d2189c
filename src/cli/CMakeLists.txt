# The `mesh` program. It is made of the library's objects and exports the public functions, so that the modules that it
# loads find them; only it needs libyaml and libedit. Everything but main.c is a library of its own, for the tests.
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)

# Terminals: also for the benchmarks and the demo.
add_library(mesh_terminal STATIC text/terminal.c)
target_include_directories(mesh_terminal PUBLIC ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mesh_terminal PRIVATE mesh_flags)

# What `mesh new` writes.
include(${PROJECT_SOURCE_DIR}/cmake/embed.cmake)
set(templates ${CMAKE_CURRENT_SOURCE_DIR}/templates)
mesh_embed(${CMAKE_CURRENT_BINARY_DIR}/templates.c cli/commands/templates.h
    template_module=${templates}/module.c
    template_test=${templates}/module_test.c
    template_makefile=${templates}/Makefile
    template_readme=${templates}/README.md
    template_elixir=${templates}/elixir.md
    template_gitignore=${templates}/gitignore)

add_library(mesh_cli STATIC
    client/ask.c
    client/busy.c
    client/latency.c
    client/picture.c
    client/reach.c
    client/tables.c
    client/view.c
    commands/backup.c
    commands/beside.c
    commands/call.c
    commands/capabilities.c
    commands/certificates.c
    commands/check_config.c
    commands/dashboard.c
    commands/drain.c
    commands/epmd.c
    commands/forget.c
    commands/ids.c
    commands/interrupt.c
    commands/known.c
    commands/manual.c
    commands/new.c
    commands/nodes.c
    commands/notify.c
    commands/ps.c
    commands/rescue.c
    commands/ring.c
    commands/run.c
    commands/shell.c
    commands/show.c
    commands/start.c
    commands/stats.c
    commands/top.c
    config/certificate.c
    config/config.c
    config/flags.c
    config/hosts.c
    config/identity.c
    config/items.c
    config/paths.c
    config/resolve.c
    config/setting_rows.c
    config/settings.c
    config/variables.c
    config/verb.c
    text/args.c
    text/columns.c
    text/editor.c
    text/ending.c
    text/forms.c
    text/history.c
    text/notes.c
    text/screen.c
    text/signals.c
    text/spelling.c
    text/words.c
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
