# The modules that system tests load.
foreach(module beacon faulty mailer payer plaza roamer shelf silent slow tally unruly unsavable)
    mesh_module(${module} ${module}.c)
endforeach()
mesh_module(beacon_next beacon.c DEFINE BEACON_NEXT)
foreach(version 1 2)
    mesh_module(meter_${version} meter.c DEFINE VERSION=${version})
    mesh_module(till_${version} till.cpp DEFINE VERSION=${version})
endforeach()
mesh_module(bag bag.cpp)
mesh_module(inquirers inquirer.c inquirer.cpp)
mesh_module(mirror mirror.cpp)
mesh_module(reader reader.cpp)
mesh_module(purse purse.cpp)
mesh_module(purse_swapped purse.cpp DEFINE SWAPPED)
mesh_module(courier ${support}/courier.c)
target_include_directories(courier PRIVATE ${PROJECT_SOURCE_DIR}/tests)

# These have no build ids, so that their code is hashed instead.
mesh_module(fragile fragile.c)
mesh_module(mended fragile.c DEFINE MENDED)
set_property(TARGET fragile mended APPEND PROPERTY LINK_OPTIONS -Wl,--build-id=none)

# reloaded_user is linked with reloaded_1, and finds it by its search path.
mesh_module(reloaded_1 reloaded.c LINKABLE DEFINE LAYOUT=1)
mesh_module(reloaded_2 reloaded.c DEFINE LAYOUT=2)
mesh_module(reloaded_user reloaded_user.c)
target_link_libraries(reloaded_user PRIVATE reloaded_1)
mesh_module(sleeper ${PROJECT_SOURCE_DIR}/tests/chaos/modules/sleeper.c)
