# The `mesh` program. It links the library's objects and exports the public functions for the modules that it loads.
# Only this program needs libyaml and libedit. Everything except main.c is a static library, so that tests can link it.
mesh_require(YAML yaml-0.1)
mesh_require(EDIT libedit)

# Terminal support, also used by the benchmarks and the demo.
add_library(mesh_terminal STATIC text/terminal.c)
target_include_directories(mesh_terminal PUBLIC ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mesh_terminal PRIVATE mesh_flags)

# The templates for `mesh new`.
include(${PROJECT_SOURCE_DIR}/cmake/embed.cmake)
mesh_embed(embedded_templates templates/* templates/page/* ${PROJECT_SOURCE_DIR}/examples/chat/page/phoenix.js)

add_library(mesh_cli STATIC
    client/busy.c
    client/client.c
    client/export_file.c
    client/letter_list.c
    client/search.c
    client/stores.c
    client/reports.c
    client/top_render.c
    client/transfer.c
    commands/activate.c
    commands/call.c
    commands/certificates.c
    commands/check.c
    commands/check_config.c
    commands/dashboard.c
    commands/describe.c
    commands/dev.c
    commands/drain.c
    commands/epmd.c
    commands/store/export.c
    commands/store/forget.c
    commands/store/ids.c
    commands/store/import.c
    commands/store/letters.c
    commands/invocation.c
    commands/new.c
    commands/observe.c
    commands/store/maintain.c
    commands/reload.c
    commands/run.c
    commands/shell.c
    commands/shell_completer.c
    commands/shell_help.c
    commands/shell_interrupt.c
    commands/store/show.c
    commands/start.c
    commands/token.c
    commands/top.c
    config/certificate.c
    config/command.c
    config/command_line.c
    config/config.c
    config/dev_folder.c
    config/env.c
    config/flags.c
    config/identity.c
    config/new_secret.c
    config/options.c
    config/outside.c
    config/resolve.c
    config/setting_defs.c
    config/settings.c
    config/shown.c
    config/store_path.c
    dev/build.c
    dev/child.c
    dev/libraries.c
    dev/node.c
    dev/watch.c
    os/shutdown.c
    text/args.c
    text/columns.c
    text/editor.c
    text/history.c
    text/notice.c
    text/scalar.c
    text/screen.c
    text/secrets.c
    text/syntax.c
    text/text.c
    ${CMAKE_CURRENT_BINARY_DIR}/embedded_templates.c)
mesh_unit(mesh_cli)
target_include_directories(mesh_cli PUBLIC ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(mesh_cli PUBLIC mesh_terminal mesh_http mesh_shell PkgConfig::YAML PkgConfig::EDIT PkgConfig::SSL PRIVATE mesh_flags)

add_executable(mesh main.c $<TARGET_OBJECTS:mesh_objects>)
target_link_libraries(mesh PRIVATE mesh_cli mesh_flags ${needed})
set_target_properties(mesh PROPERTIES ENABLE_EXPORTS ON RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
add_dependencies(programs mesh)
