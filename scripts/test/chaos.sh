#!/bin/sh
# Installs missing packages, builds, and runs all chaos scenarios (CONTRIBUTING.md), or the named ones:
#   scripts/test/chaos.sh [--brief] [--untimed] [SCENARIO...]
# MESH_TEST_WORKERS=n gives every node n workers; MESH_TEST_SEED=n picks another assignment of 1, 2, 3, 8 and 32.
# The scenario `durable` kills examples/bank under load 200 times with a SQLite store, and 200 times with PostgreSQL.
# It does the same with the balances in tables. `upgrade` builds releases 0.2 to 0.4, and runs them beside this one.
# `mixed` has Elixir and C nodes: tests/chaos/mixed/. `poison` has handlers that fail: tests/chaos/poison.c.
# `live` has WebSocket clients: tests/chaos/live.mjs. `fetches` calls a provider behind nginx: tests/chaos/fetches/.
# `servers` fetches from nginx, uvicorn and Node.js, also with the libcurl of Debian 13: tests/chaos/servers/.
# `restarts` stops and starts nodes on slow links: tests/chaos/restarts/.
# `failover` and `failover_pooled` mostly wait, so they run side by side.
set -eu
cd "$(dirname "$0")/../.."
export PYTHONPATH="$PWD/tests/support/net" # for machines.py
kills=200 quarantine_ms=30000 brief=""
durable="" upgrade="" mixed="" poison="" live="" fetches="" servers="" restarts="" failovers="" others="" flags=""
for arg in "$@"; do
    case "$arg" in
    --brief) kills=20 quarantine_ms=5000 brief=--brief flags="$flags $arg" ;;
    --untimed) flags="$flags $arg" ;;
    --*) ;;
    durable) durable=yes ;;
    upgrade) upgrade=yes ;;
    mixed) mixed=yes ;;
    poison) poison=yes ;;
    live) live=yes ;;
    fetches) fetches=yes ;;
    servers) servers=yes ;;
    restarts) restarts=yes ;;
    failover | failover_pooled) failovers="$failovers $arg" ;;
    *) others=yes ;;
    esac
done
[ -n "$durable$upgrade$mixed$poison$live$fetches$servers$restarts$failovers$others" ] ||
    durable=yes upgrade=yes mixed=yes poison=yes live=yes fetches=yes servers=yes restarts=yes \
        failovers="failover failover_pooled" others=yes

mkdir -p build/chaos
scripts/deps.sh chaos
TARGET=chaos_programs scripts/build.sh release >&2

play() { # FOLDER [FLAG | SCENARIO]...
    build/release/chaos/mesh_chaos --mesh build/release/mesh --module build/release/chaos/account.so \
        --durable build/release/chaos/durable_account.so --clock build/release/chaos/wall_clock.so --out "$@"
}

code=0
if [ -n "$durable" ]; then
    dir=$(mktemp -d build/chaos/durable.XXXXXX)
    for bank in examples/bank chaos/bank_ledger; do
        tests/support/workers.sh chaos.durable "build/release/$bank" --kills "$kills" --ms 150 \
            --quarantine-ms "$quarantine_ms" "$dir/${bank#*/}.db" || code=1
        tests/support/workers.sh chaos.durable_postgres build/release/chaos/with_database \
            "build/release/$bank" --kills "$kills" --ms 150 --quarantine-ms "$quarantine_ms" || code=1
    done
    rm -rf "$dir"
fi
if [ -n "$upgrade" ]; then
    tests/chaos/upgrade.sh build/release/mesh || [ $? = 77 ] || code=1
    tests/chaos/upgrade_hooks.sh build/release/mesh || [ $? = 77 ] || code=1
    tests/chaos/upgrade_outside.sh build/release/mesh || [ $? = 77 ] || code=1
    tests/chaos/upgrade_awake.sh build/release/mesh || [ $? = 77 ] || code=1
    for commit in ac8cc1fb a35e59fb; do # 0.3 and 0.4
        release=$commit tests/chaos/upgrade_types.sh build/release/mesh || [ $? = 77 ] || code=1
        release=$commit tests/chaos/upgrade_posts.sh build/release/mesh || [ $? = 77 ] || code=1
    done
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
if [ -n "$live" ]; then
    scripts/test/npm.sh clients
    MESH=build/release/mesh ROOM=build/release/chaos/live_room.so tests/support/workers.sh chaos.live \
        build/release/chaos/with_database "$(command -v node)" tests/chaos/live.mjs ${brief:+"$brief"} || code=1
fi
if [ -n "$fetches" ]; then
    scripts/deps.sh fetches
    tests/support/workers.sh chaos.fetches build/release/chaos/with_database "$(command -v python3)" -B \
        tests/chaos/fetches/main.py ${brief:+"$brief"} build/release/mesh build/release/chaos/fetcher_1.so \
        build/release/chaos/fetcher_2.so build/chaos/fetches || code=1
    tests/support/workers.sh chaos.fetches_upgrade tests/chaos/fetches/upgrade.sh build/release/mesh || [ $? = 77 ] ||
        code=1
fi
fetch_from_servers() { # FOLDER [FLAG]...
    tests/support/workers.sh chaos.servers python3 -B tests/chaos/servers/main.py ${brief:+"$brief"} \
        build/release/mesh build/release/chaos/requester.so "$@"
}
if [ -n "$servers" ]; then
    scripts/deps.sh servers
    fetch_from_servers build/chaos/servers || code=1
    # The node runs on the C library of Debian 13, which suits only programs that were built on an older one.
    if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
        root=build/libcurl/trixie
        [ -e "$root/.packages" ] || scripts/test/unpack.sh trixie "$root" libcurl4 libstdc++6
        fetch_from_servers build/chaos/servers_trixie --libraries "$root/usr/lib/$(cc -print-multiarch)" || code=1
    else
        echo "servers: skipped: the run with the libcurl of Debian 13 needs Debian 12"
    fi
fi
if [ -n "$restarts" ]; then
    scripts/deps.sh restarts
    tests/support/workers.sh chaos.restarts build/release/chaos/with_database "$(command -v python3)" -B \
        tests/chaos/restarts/main.py ${brief:+"$brief"} build/release/mesh build/release/chaos/station.so \
        build/chaos/restarts || [ $? = 77 ] || code=1
fi
pids=""
for name in $failovers; do
    echo "$name: its events are logged in build/chaos/$name/$name/events.log" >&2
    # shellcheck disable=SC2086 # a list of words
    play "build/chaos/$name" $flags "$name" >"build/chaos/$name.txt" 2>&1 &
    pids="$pids $!"
done
for pid in $pids; do
    wait "$pid" || code=1
done
for name in $failovers; do
    cat "build/chaos/$name.txt"
done
[ -n "$others" ] || exit "$code"
for arg in "$@"; do # without these names
    shift
    case "$arg" in
    durable | upgrade | mixed | poison | live | fetches | servers | restarts | failover | failover_pooled) ;;
    *) set -- "$@" "$arg" ;;
    esac
done
play build/chaos "$@" || code=1
exit "$code"
