#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set program, dir and old
# Plays the scenario `membership` beside nodes of the previous release and a BEAM node.
#   mixed.sh MESH [FLAG…]    The flags are those of main.py.
. "$(dirname "$0")/../../support/lib.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
shift
command -v erl >/dev/null || skip "there is no erl"
install_release "$release"

compile_for_both witness witness.c
PYTHONPATH="$root/tests/support/net" python3 -B "$root/tests/chaos/membership/main.py" \
    --old "$old/bin/mesh" "$dir/old/witness.so" "$@" \
    "$program" "$dir/new/witness.so" "${MESH_TEST_EVIDENCE:-$root/build/chaos}/membership_mixed"
