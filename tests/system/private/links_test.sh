#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set program, dir, old and release
# Prepares the previous release and the modules for links_test.py, and runs it.
#   links_test.sh MESH [CASE…]
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/lib.sh"
. "$root/tests/support/release.sh"
shift
unshare --net nft list ruleset >/dev/null 2>&1 || skip "network namespaces need root and nft"
command -v elixir >/dev/null || skip "there is no elixir"
install_release "$release"
compile_for_both witness witness.c
ln -s "$old/bin/mesh" "$dir/old/mesh"
ln -s "$(realpath "$program")" "$dir/new/mesh"
unset ERL_EPMD_PORT ERL_EPMD_ADDRESS
HOME="$dir" PYTHONPATH="$root/tests/support/net" python3 -B "$root/tests/system/private/links_test.py" "$dir" "$@"
