#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set dir, old, postgres_bin and postgres_url
# Freezes the stored data of a release: its own programs write tests/support/vectors/store/RELEASE/.
#   freeze.sh RELEASE         two numbers, as in build/chaos/; releases.txt must have the release
#   freeze.sh RELEASE MESH    the release in development, with a program that is built from this tree
[ $# = 1 ] || [ $# = 2 ] || { echo "usage: freeze.sh RELEASE [MESH]" >&2 && exit 2; }
here=$(cd "$(dirname "$0")" && pwd)
root=${here%/tests/*}
. "$root/tests/support/lib.sh"
. "$root/tests/support/postgres.sh"
. "$root/tests/support/release.sh"
[ ! -e "$root/tests/support/vectors/store/$1" ] || fail "release $1 is frozen already"
if [ $# = 1 ]; then
    install_release "$1"
    program="$old/bin/mesh"
else
    old=$root
    program=$(realpath "$2")
fi

compile() { run 0 "$@" -shared -fPIC -I "$old/include"; }
compile cc -D _GNU_SOURCE "$root/tests/chaos/modules/wall_clock.c" "$here/shifted_wait.c" -o "$dir/clock.so"
compile cc "$here/keeper.c" -D WRITER -o "$dir/keeper.so"
compile cc "$here/keeper.c" -D WRITER -D STATELESS -o "$dir/stateless.so"
if [ -e "$old/include/mesh/fields.h" ]; then
    compile cc "$here/ledger.c" -o "$dir/ledger.so"
    compile c++ -std=c++17 "$here/sample.cpp" -o "$dir/sample.so"
fi

use_private_epmd
start_postgres
POSTGRES_BIN="$postgres_bin" POSTGRES_URL="$postgres_url" python3 -B "$here/freeze.py" "$1" "$program" "$dir"
