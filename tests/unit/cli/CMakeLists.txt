# Unit tests of the `mesh` program.
function(cli_test name)
    mesh_test(unit cli_${name} ${name}_test.c)
    target_link_libraries(unit_cli_${name} PRIVATE mesh_cli mesh_http mesh_tested) # dependents first
endfunction()

cli_test(text)
cli_test(columns)
cli_test(settings)
cli_test(scalar)
cli_test(env)
cli_test(config)
cli_test(identity)
cli_test(history)
cli_test(hosts)
cli_test(top_render)
cli_test(tables)
