#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set program, dir and old
# Plays the scenario `membership` beside nodes of release 0.5 and a BEAM node.
#   mixed.sh MESH [FLAG…]    The flags are those of main.py. The release is built in build/chaos/0.5.
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/release.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
shift
command -v erl >/dev/null || skip "there is no erl"
install_release 0.5

run 0 cc -shared -fPIC -I "$old/include" "$root/tests/chaos/modules/witness.c" -o "$dir/witness.so"
PYTHONPATH="$root/tests/support/net" python3 -B "$root/tests/chaos/membership/main.py" --old "$old/bin/mesh" "$@" \
    "$program" "$dir/witness.so" "${MESH_TEST_EVIDENCE:-$root/build/chaos}/membership_mixed"
