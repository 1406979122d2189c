#!/bin/sh
# Installs missing packages, builds, and runs all chaos scenarios (CONTRIBUTING.md), or the named ones:
#   scripts/chaos.sh [--brief] [--untimed] [SCENARIO...]
# MESH_TEST_WORKERS=n gives every node n workers; MESH_TEST_SEED=n picks another assignment of 1, 2, 3, 8 and 32.
# The scenario `durable` kills examples/bank under load 200 times with a SQLite store, and 200 times with PostgreSQL.
# `mixed` has Elixir and C nodes: tests/chaos/mixed/. `poison` has handlers that fail: tests/chaos/poison.c.
set -eu
cd "$(dirname "$0")/.."
kills=200 quarantine_ms=30000 brief="" durable="" mixed="" poison="" others="" flags=""
for arg in "$@"; do
    case "$arg" in
    --brief) kills=20 quarantine_ms=5000 brief=--brief flags="$flags $arg" ;;
    --untimed) flags="$flags $arg" ;;
    --*) ;;
    durable) durable=yes ;;
    mixed) mixed=yes ;;
    poison) poison=yes ;;
    *) others=yes ;;
    esac
done
[ -n "$durable$mixed$poison$others" ] || durable=yes mixed=yes poison=yes others=yes

mkdir -p build/chaos
scripts/deps.sh chaos
log=build/chaos/build.log
if ! TARGET=programs scripts/build.sh release >"$log" 2>&1; then
    cat "$log" >&2
    exit 1
fi

code=0
if [ -n "$durable" ]; then
    dir=$(mktemp -d build/chaos/durable.XXXXXX)
    tests/workers.sh chaos.durable build/release/examples/bank --kills "$kills" --ms 150 \
        --quarantine-ms "$quarantine_ms" "$dir/bank.db" || code=1
    tests/workers.sh chaos.durable_postgres build/release/chaos/with_database \
        build/release/examples/bank --kills "$kills" --ms 150 --quarantine-ms "$quarantine_ms" || code=1
    rm -rf "$dir"
fi
if [ -n "$mixed" ]; then
    scripts/deps.sh beam
    # shellcheck disable=SC2086 # a list of words
    tests/chaos/mixed/run.sh build/release build/chaos/mixed $flags || code=1
fi
if [ -n "$poison" ]; then
    build/release/chaos/mesh_poison --mesh build/release/mesh --module build/release/chaos/poison.so \
        --out build/chaos/poison ${brief:+"$brief"} || code=1
fi
[ -n "$others" ] || exit "$code"
for arg in "$@"; do # without these names
    shift
    [ "$arg" = durable ] || [ "$arg" = mixed ] || [ "$arg" = poison ] || set -- "$@" "$arg"
done
build/release/chaos/mesh_chaos --mesh build/release/mesh --module build/release/chaos/account.so \
    --durable build/release/chaos/durable_account.so --clock build/release/chaos/wall_clock.so \
    --out build/chaos "$@" || code=1
exit "$code"
