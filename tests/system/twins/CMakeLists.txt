# One module, written in typed C and in C++: the two builds must be interchangeable.
mesh_module(depot_c depot.c)
mesh_module(depot_cpp depot.cpp)
mesh_module(depot_breaking depot.c DEFINE BREAKING)
mesh_module(lamp_listed lamp.c DEFINE LISTED)
mesh_module(lamp_with_c lamp.c $<TARGET_OBJECTS:depot_c>)
mesh_module(lamp_with_cpp lamp.c $<TARGET_OBJECTS:depot_cpp>)
set_target_properties(lamp_with_cpp PROPERTIES LINKER_LANGUAGE CXX)

mesh_test(system twins twins_test.c STATIC NOT_UNDER thread UNTIMED)
target_sources(system_twins PRIVATE $<TARGET_OBJECTS:mesh_objects>)
set_target_properties(system_twins PROPERTIES ENABLE_EXPORTS ON)
foreach(plugin depot_c depot_cpp lamp_listed lamp_with_c lamp_with_cpp)
    string(TOUPPER ${plugin} name)
    target_compile_definitions(system_twins PRIVATE ${name}_SO="$<TARGET_FILE:${plugin}>")
    add_dependencies(system_twins ${plugin})
endforeach()

mesh_script_test(cli_twins cli_twins_test.sh mesh depot_c depot_cpp depot_breaking lamp_listed lamp_with_c lamp_with_cpp
    SLOW_IN tsan)
