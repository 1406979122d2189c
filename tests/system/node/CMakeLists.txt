# Programs that embed a node, and crash or reload their modules.
mesh_test(system crash_handoff crash_handoff_test.c throw.cpp STATIC WRAP pthread_mutex_unlock)
# The drain has a fixed time of at most 5 s. Under ThreadSanitizer, the reports and threads of many crashes exceed it on
# a shared processor. The cost makes the test start first, when no other test has to end for it.
if(TEST tsan.system.crash_handoff)
    set_tests_properties(tsan.system.crash_handoff PROPERTIES RUN_SERIAL TRUE COST 1000)
endif()

mesh_test(system plugin_reload plugin_reload_test.c STATIC SLOW_IN tsan)
target_sources(system_plugin_reload PRIVATE $<TARGET_OBJECTS:mesh_objects>)
set_target_properties(system_plugin_reload PROPERTIES ENABLE_EXPORTS ON)
target_compile_definitions(system_plugin_reload PRIVATE RELOADED_1_SO="$<TARGET_FILE:reloaded_1>"
    RELOADED_2_SO="$<TARGET_FILE:reloaded_2>" RELOADED_USER_SO="$<TARGET_FILE:reloaded_user>")
add_dependencies(system_plugin_reload reloaded_1 reloaded_2 reloaded_user)

if(MESH_SANITIZE STREQUAL "") # sanitizers catch signals themselves
    add_executable(aborting aborting.c)
    target_link_libraries(aborting PRIVATE mesh_shared mesh_flags)
    mesh_script_test(pid1 pid1_test.sh mesh unruly aborting)
    mesh_script_test(unread_log unread_log_test.py mesh unruly)
    mesh_script_test(wall_clock wall_clock_test.sh mesh unruly chaos_wall_clock)
    add_executable(call_watch call_watch.c)
    target_link_libraries(call_watch PRIVATE mesh_flags)
    mesh_script_test(blocking_calls blocking_calls_test.py mesh call_watch roamer)
endif()

add_executable(cron_times cron_times.c)
target_link_libraries(cron_times PRIVATE mesh_shared mesh_flags)
if(MESH_PRESET STREQUAL "asan") # the model in Python takes minutes for all zones, so one preset compares them
    mesh_script_test(cron_times cron_times_test.py cron_times LABELS long untimed)
elseif(NOT MESH_PRESET STREQUAL "tsan") # the program has one thread
    mesh_script_test(cron_times cron_times_test.py cron_times)
endif()

mesh_test(system fetches fetches_test.c)
mesh_script_test(libraries libraries_test.sh mesh SLOW_IN release tsan)
