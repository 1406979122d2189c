# Stress tests with real threads. Seeds are fixed, but the interleaving of threads is not.
mesh_test(stress mix mix_test.c mix_acts.c mix_watcher.c)
mesh_test(stress cluster cluster_test.c)
mesh_test(stress order order_test.c)
mesh_test(stress sending sending_test.c)
mesh_test(stress reload reload_test.c)
mesh_test(stress repeating repeating_test.c)
mesh_test(stress clients clients_test.c)
mesh_test(stress endings endings_test.c LIBRARIES ending_cases)
