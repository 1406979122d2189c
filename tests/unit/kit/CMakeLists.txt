# Tests of the test kit (mesh_test.h), with the helpers in diary.c.
mesh_test(unit kit_time time_test.c diary.c)
mesh_test(unit kit_misuse misuse_test.c diary.c)
mesh_test(unit kit_cluster cluster_test.c diary.c NOT_UNDER thread)
mesh_test(unit kit_groups groups_test.c NOT_UNDER thread)
mesh_test(unit kit_heal heal_test.c NOT_UNDER thread)
mesh_test(unit kit_pause pause_test.c NOT_UNDER thread)
mesh_test(unit kit_awake awake_test.c NOT_UNDER thread)
mesh_test(unit kit_clocks clocks_test.c NOT_UNDER thread)
