#!/bin/bash
# Measures the edit loop of `mesh new --live`: the CPU time of a first build and of five more, and then the times that
# `mesh dev` reports for five saves. Run `make build` first, or name another build in MESH_BUILD.
#   edit_loop.sh [--cpp]
set -eu
MESH=$(realpath "$(dirname "$0")/../..")
export MESH CCACHE_DISABLE=1
mesh=$(realpath "${MESH_BUILD:-$MESH/build/release}/mesh")
folder=$(mktemp -d) dev=""
trap '[ -z "$dev" ] || kill "$dev" || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
"$mesh" new votes --live "$@" >/dev/null
cd votes
source=$(echo votes.c*)

await() { # TEXT: prints the next line of `mesh dev` that contains it
    local line skipped=""
    while read -r -t 60 line <&3; do
        [[ $line != *"$1"* ]] || { echo "$line" && return; }
        skipped+=$line$'\n'
    done
    echo "${skipped}edit_loop.sh: mesh dev has not printed: $1" >&2
    exit 1
}

for build in first 1 2 3 4 5; do
    echo "int build_$build;" >>"$source"
    TIMEFORMAT="build $build: %U s user, %S s system"
    time make -s mesh-dev OUT=.mesh/build
done

mkfifo ../output
"$mesh" dev >../output 2>&1 &
dev=$!
exec 3<../output
await "mesh dev: ready" >/dev/null
"$mesh" call votes Votes main >/dev/null # starts a process that has to switch
for save in 1 2 3 4 5; do
    echo "int save_$save;" >>"$source"
    await "reloaded in"
done
