# The tests that get the label slow, by PRESET.LABEL.NAME. `make test` leaves them to `make chaos` (scripts/seeds.sh), to
# keep its time limit. Every kind of check must remain in `make test`, so each entry names what runs there instead.
set(MESH_TESTS_SLOW
    # These run in asan. In tsan, the unit and stress tests, cluster_beam, quarantine and cli_http, _run, _store and
    # _traces cover the same threads.
    "^tsan\\.system\\.(mesh_peer|(admin|groups|node_failure|otp_tools|owner|requests|rpc|supervision|terms|tls)_beam)$"
    "^tsan\\.system\\.(cli_(cluster|dns|editor|export.*|letters_.*|new|postgres|shell|tls|top|two_stores|usage)|wordcount_.*)$"
    "^tsan\\.unit\\.(distribution_net_flow|join_incoming_calls|state_snapshots)$"
    "^release\\.system\\.(mesh_peer|(node_failure|otp_tools|owner|requests|rpc|terms|tls)_beam)$"
    "^release\\.(property\\.(due|durable|keys|posts)|sim\\.scenarios)$"

    # These run in release.
    "^asan\\.system\\.(cli_(cluster|letters_postgres|top)|wordcount_counts)$"
    "^asan\\.(property\\.answered|sim\\.seeds)$"

    # Scale. The other simulations, store_file and runtime_deadlock run the same code on less data.
    "^(release|coverage)\\.(sim\\.large|unit\\.store_size|property\\.runtime_deadlock_probe)$"

    # Tests of the build and test scripts. `make test` runs those scripts, and includes_selftest and deps.
    "^release\\.(docs\\.snippets_selftest|layers\\.(folder|toolchain))$")
