# Discovery with real sockets on loopback, and beside a real BEAM.
mesh_test(system discovery_strategies strategies_test.c dnsmasq.c fake_epmd.c SLOW_IN release tsan)
mesh_test(system discovery_epmd_poll epmd_poll_io_test.c fake_epmd.c SLOW_IN release tsan)
mesh_test(system discovery_gossip gossip_io_test.c SLOW_IN release tsan)
mesh_test(system discovery_dns dns_io_test.c truncating_dns.c dnsmasq.c SLOW_IN release tsan)
mesh_test(system discovery_beam beam_test.c RELEASE_ONLY)
target_compile_definitions(system_discovery_beam PRIVATE
    MESH_GOSSIP_ESCRIPT="${CMAKE_CURRENT_SOURCE_DIR}/gossip.escript")
foreach(case joining stale_names rolling authorities apart)
    mesh_script_test(discovery_store_${case} store_test.sh mesh account ARGS ${case} SLOW_IN release asan tsan)
endforeach()
