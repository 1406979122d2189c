# The example programs. The tests of the cluster demos are declared with their programs, in tests/chaos/.
mesh_script_test(counter counter_test.sh counter)
mesh_script_test(counter_cpp counter_test.sh counter_cpp)
mesh_script_test(game game_test.sh game)
mesh_script_test(wordcount_counts wordcount_counts_test.sh wordcount SLOW_IN tsan)
mesh_script_test(wordcount_demo wordcount_demo_test.sh wordcount SLOW_IN asan tsan)
mesh_script_test(wordcount_usage wordcount_usage_test.sh wordcount)
mesh_script_test(routing routing_test.sh routing SLOW_IN asan tsan)
mesh_script_test(bank_upgrade bank_upgrade_test.sh mesh account plain_account SLOW_IN tsan)

# Second builds for the reload, which differ from the first in their build ids.
mesh_module(arena_next ${PROJECT_SOURCE_DIR}/examples/game/arena.c)
mesh_module(jobs_next ${PROJECT_SOURCE_DIR}/examples/jobs/jobs.c)
set_target_properties(arena_next jobs_next PROPERTIES LINK_OPTIONS LINKER:--build-id=md5)
add_executable(regions_users regions_users.c)
target_link_libraries(regions_users PRIVATE mesh_shared mesh_flags)
mesh_script_test(regions regions_test.sh mesh regions_users arena jobs arena_next jobs_next SLOW_IN tsan)

mesh_script_test(agent_writes agent_writes_test.py mesh agent LABELS long SLOW_IN asan tsan)
if(MESH_PRESET MATCHES "^(release|coverage)$")
    mesh_script_test(demo_chat demo_chat_test.sh mesh chat)
    mesh_script_test(demo_agent demo_agent_test.sh mesh agent)
    # A starved machine is a finding, so this one depends on timing.
    mesh_script_test(healthy healthy_test.py mesh greeter registry account checkout chat agent billing SLOW_IN release)
endif()
