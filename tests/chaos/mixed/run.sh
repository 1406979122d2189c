#!/bin/sh
# Runs the chaos scenario with Elixir and C nodes, on loopback with a private epmd.
#   run.sh BUILD FOLDER [--seed N] [--shards N] [--seconds N | --brief] [--untimed] [--elixir-only] [PARTS]
# FOLDER receives the logs. --untimed: the cluster gets 30 s to converge instead of two. --elixir-only: no C node takes
# part, which shows what Elixir Mesh does by itself. Each part is repeated 20 times, or as its flag says:
#   --rounds N          overlapping changes (overlap.ex)
#   --stops N           stops of a C node under load (stops.ex)
#   --shared-stops N    the same for a capability that an Elixir node has too
# A count of 0 omits the part. The default seed is MESH_TEST_SEED, or 0.
# The nodes use the packages Mesh and libcluster if ERL_LIBS points to them, for example to an application's
# _build/dev/lib.
set -eu
command -v elixir >/dev/null || { echo "skipped: there is no elixir" && exit 77; }
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$1" && pwd)
mkdir -p "$2/ebin"
cd "$2"
shift 2
rm -f ./[ce][1-4].log ebin/Elixir.*.beam

ERL_EPMD_PORT=$("$here/../../support/free_ports.pl" 1 $$)
ERL_EPMD_ADDRESS=127.0.0.1
# Schedulers that wait do not spin: nine nodes share the processors.
ERL_AFLAGS="-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none"
MESH_WORKERS=$("$here/../../support/workers.sh" chaos.mixed)
export ERL_EPMD_PORT ERL_EPMD_ADDRESS ERL_AFLAGS MESH_WORKERS
echo "mixed: MESH_TEST_WORKERS=$MESH_WORKERS"
"$build/mesh" epmd >epmd.log 2>&1 &
epmd=$!
trap 'kill $epmd; wait $epmd' EXIT
trap 'exit 1' INT TERM

if elixir -e 'Code.ensure_loaded?(Mesh) or System.halt(1)'; then
    echo "mixed: with the package Mesh"
else
    echo "mixed: with the stand-in for Mesh 0.1.4"
    elixirc -o ebin "$here/../../system/beam/elixir/mesh_peer.exs"
fi
elixirc --warnings-as-errors -o ebin "$here"/*.ex
elixir --hidden --name scenario@127.0.0.1 --cookie "$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')" -pa ebin \
    -e 'Mixed.Scenario.main(System.argv())' -- --mesh "$build/mesh" --module "$build/chaos/sleeper.so" \
    --seed "${MESH_TEST_SEED:-0}" "$@"
