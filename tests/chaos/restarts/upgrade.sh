#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set program, dir, old, release, postgres_bin and postgres_base
# Plays the scenario `upgrade.rolling` between the previous release and this build.
#   upgrade.sh MESH [--brief]
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/lib.sh"
. "$root/tests/support/postgres.sh"
. "$root/tests/support/release.sh"
shift
install_release "$release"
compile_for_both station station.c
compile_for_both ledger upgrade_ledger.c
compile_for_both alarm upgrade_alarm.c -DALARM_RENEWS
ln -s "$old/bin/mesh" "$dir/old/mesh"
ln -s "$(realpath "$program")" "$dir/new/mesh"
start_postgres
HOME="$dir" PYTHONPATH="$root/tests/support/net" python3 -B "$root/tests/chaos/restarts/upgrade.py" "$@" "$dir/old" \
    "$dir/new" "${MESH_TEST_EVIDENCE:-$root/build/chaos}/upgrade_rolling" "$postgres_bin/pg_ctl" "$postgres_base"
