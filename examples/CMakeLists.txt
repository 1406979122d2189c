# The example programs, built into build/PRESET/examples/. Like user programs they include only public headers,
# except that wordcount and routing use the terminal helpers of the `mesh` program.
function(mesh_example name)
    add_executable(${name} ${ARGN})
    target_link_libraries(${name} PRIVATE mesh_static mesh_flags)
    add_dependencies(programs ${name})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/examples)
endfunction()

mesh_example(counter counter/counter.c)
mesh_example(counter_cpp counter/counter.cpp)
mesh_example(wordcount
    wordcount/main.c
    wordcount/demo.c
    wordcount/feed.c
    wordcount/intake.c
    wordcount/print.c
    wordcount/reader.c
    wordcount/story.c
    wordcount/word_counter.c)
target_link_libraries(wordcount PRIVATE mesh_terminal)
mesh_example(routing routing/main.c routing/nodes.c wordcount/print.c)
target_link_libraries(routing PRIVATE mesh_terminal)

# A shared object with modules, and a program that loads it. The program exports the whole library, which
# resolves the modules' calls.
mesh_module(greeter plugin/greeter.c AS examples/greeter)
add_executable(plugin plugin/main.c)
target_link_libraries(plugin PRIVATE mesh_shared mesh_flags)
set_target_properties(plugin PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/examples)

# The bank: a program, and its module for `mesh run`.
mesh_example(bank bank/main.c bank/account.c)
mesh_module(account bank/account.c AS examples/account)

# The game with regions: a program, and its modules for `mesh run`.
mesh_example(game game/main.c game/arena.c)
mesh_module(arena game/arena.c AS examples/arena)

# The job service with tenants: modules for `mesh run`.
mesh_module(jobs jobs/jobs.c AS examples/jobs)

# The device registry: modules for `mesh run`.
mesh_module(registry registry/registry.c AS examples/registry)

# The checkout: typed C++ modules for `mesh run`.
mesh_module(checkout checkout/checkout.cpp AS examples/checkout)

# The chat: a typed C++ module for live clients, which chat/demo.py runs.
mesh_module(chat chat/chat.cpp AS examples/chat)

# The agent, which agent/demo.py runs, and the billing service: modules that talk to other services.
mesh_module(agent agent/agent.cpp AS examples/agent)
mesh_module(billing billing/billing.c AS examples/billing)

set_target_properties(checkout chat agent PROPERTIES CXX_VISIBILITY_PRESET hidden)
add_dependencies(programs greeter plugin account arena jobs registry checkout chat agent billing)

# The examples' tests. Like users' tests, they need only mesh_test.h, and the macro of support/check.h.
if(MESH_TESTS AND NOT MESH_FUZZ)
    foreach(name counter jobs registry billing)
        add_executable(${name}_test ${name}/${name}_test.c)
        target_link_libraries(${name}_test PRIVATE mesh_static mesh_flags)
        mesh_add_test(unit example_${name} ${name}_test)
    endforeach()
    mesh_add_test(unit example_bank ${CMAKE_CURRENT_SOURCE_DIR}/bank/test.sh ${CMAKE_CROSSCOMPILING_EMULATOR}
        $<TARGET_FILE:bank> SLOW_IN tsan)
    mesh_test(unit example_account bank/account_test.c DETERMINISTIC)
    mesh_test(unit example_arena game/arena_test.c DETERMINISTIC)
    mesh_test(unit example_checkout checkout/checkout_test.cpp DETERMINISTIC)
    mesh_test(unit example_chat chat/chat_test.cpp DETERMINISTIC COSTLY)
    mesh_test(unit example_agent agent/agent_test.cpp DETERMINISTIC COSTLY)
    add_executable(greeter_test plugin/greeter_test.c)
    target_link_libraries(greeter_test PRIVATE mesh_shared mesh_flags)
    add_dependencies(greeter_test greeter)
    mesh_add_test(unit example_greeter greeter_test $<TARGET_FILE:greeter>)
    set_target_properties(counter_test jobs_test registry_test billing_test greeter_test PROPERTIES
        RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/examples)
endif()
