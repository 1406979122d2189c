# The example programs. The tests of the cluster demos are declared with their programs, in tests/chaos/.
mesh_script_test(counter counter_test.sh counter)
mesh_script_test(counter_cpp counter_test.sh counter_cpp)
mesh_script_test(game game_test.sh game)
mesh_script_test(wordcount_counts wordcount_counts_test.sh wordcount SLOW_IN tsan)
mesh_script_test(wordcount_demo wordcount_demo_test.sh wordcount SLOW_IN asan tsan)
mesh_script_test(wordcount_usage wordcount_usage_test.sh wordcount)
mesh_script_test(routing routing_test.sh routing SLOW_IN asan tsan)
if(MESH_PRESET MATCHES "^(release|coverage)$")
    mesh_script_test(demo_chat demo_chat_test.sh mesh chat)
    mesh_script_test(demo_agent demo_agent_test.sh mesh agent)
    # A starved machine is a finding, so this one depends on timing.
    mesh_script_test(healthy healthy_test.py mesh greeter registry account checkout chat agent billing SLOW_IN release)
endif()
