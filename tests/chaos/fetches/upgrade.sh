#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set program, dir and old
# Plays the scenario `fetches` while its nodes are upgraded from the previous release.
#   upgrade.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
built="$(dirname "$program")/chaos"
install_release "$release"

run 0 cc -shared -fPIC -D FETCHER_BUILD=0 -I "$old/include" "$root/tests/chaos/modules/fetcher.c" -o "$dir/fetcher_0.so"
PYTHONPATH="$root/tests/support/net" "$built/with_database" "$(command -v python3)" -B \
    "$root/tests/chaos/fetches/main.py" --from "$old/bin/mesh" "$dir/fetcher_0.so" "$program" "$built/fetcher_1.so" \
    "$built/fetcher_2.so" "${MESH_TEST_EVIDENCE:-$root/build/chaos}/fetches_upgrade"
