#!/bin/sh
# Installs missing packages, builds, and runs the soak test of docs/internals/chaos.md.
#   soak.sh DURATION    such as 90m or 2h
set -eu
cd "$(dirname "$0")/../.."
scripts/deps.sh soak
TARGET=soak_programs scripts/build.sh release
# The run uses copies, so that a build meanwhile does not change its peers.
out=build/soak
mkdir -p $out
exec 9>$out/lock
flock --nonblock 9 || {
    echo "soak.sh: another run is using $out" >&2
    exit 1
}
cp build/release/mesh build/release/chaos/shop_1.so build/release/chaos/shop_2.so $out
export PYTHONPATH="$PWD/tests/support/net" # for machines.py
exec scripts/test/reap.sh tests/support/workers.sh soak build/release/chaos/with_database /usr/bin/python3 -B \
    tests/chaos/soak/main.py "$1" $out/mesh $out/shop_1.so $out/shop_2.so $out
