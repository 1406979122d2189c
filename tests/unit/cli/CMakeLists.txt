# Unit tests of src/cli/.
set(cli mesh_cli mesh_shell mesh_http mesh_terminal) # all of them must precede the library, which they call

mesh_test(unit cli_columns columns_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_config config_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_env env_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_export_file export_file_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_history history_test.c LIBRARIES ${cli} SLOW_IN tsan)
mesh_test(unit cli_identity identity_test.c ONE_THREAD LIBRARIES ${cli})
mesh_test(unit cli_libcluster libcluster_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_tables reports_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_scalar scalar_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_settings settings_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_text text_test.c DETERMINISTIC LIBRARIES ${cli})
mesh_test(unit cli_top_render top_render_test.c DETERMINISTIC LIBRARIES ${cli})

mesh_test(unit shell_complete shell/complete_test.c DETERMINISTIC LIBRARIES mesh_shell)
mesh_test(unit shell shell/shell_test.c DETERMINISTIC LIBRARIES mesh_shell)
