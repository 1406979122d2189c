#!/bin/sh
# Changes the functions of a small library under cmake/exports.cmake and scripts/check/exports.sh. The check fails until
# `make exports` has listed the change, and internal functions stay hidden. Each function also needs its row in the test
# of endings.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
set -- scripts/check/exports.sh
# shellcheck source=tests/support/lib.sh
. "$root/tests/support/lib.sh"
cd "$dir"
mkdir -p src scripts/check tests/simulated/endings
rows=tests/simulated/endings/functions.def
cp "$root/$program" "$program"
touch src/exports.txt
cat >src/CMakeLists.txt <<CMAKE
cmake_minimum_required(VERSION 3.22)
project(mesh VERSION 0.9.0 LANGUAGES C)
include("$root/cmake/exports.cmake")
add_library(mesh SHARED mesh.c)
mesh_export(mesh)
CMAKE

# build FUNCTION…
build() {
    printf 'void %s(void) {}\n' internal "$@" >src/mesh.c
    printf '/* Rows. */\nNO_CALL("pure",\n    %s)\n' "$*" >$rows
    run 0 cmake -S src -B build -G Ninja
    run 0 cmake --build build --clean-first
}

# accepted LIST: the check fails until `make exports` has written this list.
accepted() {
    run 1 "$program" check build/libmesh.so
    has_error 'make exports'
    run 0 "$program" write build/libmesh.so
    run 0 "$program" check build/libmesh.so
    [ "$(xargs <src/exports.txt)" = "$1" ] || fail "the list is $(cat src/exports.txt)"
}

build mesh_draft mesh_b mesh_a
accepted "mesh_a mesh_b mesh_draft"
build mesh_a mesh_b
accepted "mesh_a mesh_b"
build mesh_a mesh_b mesh_c mesh_d
accepted "mesh_a mesh_b mesh_c mesh_d"

run 0 cc -shared -fPIC src/mesh.c -o libmesh.so
for command in write check; do
    run 1 "$program" $command libmesh.so
    has_error '^internal$'
done

# with_rows STATUS ROW…
with_rows() {
    expected=$1
    shift
    printf '%s\n' '/* CALL(mesh_x, 0, mesh_x()) */' 'NO_CALL("as mesh_y (pure)", mesh_a' '    mesh_b)' "$@" >$rows
    run "$expected" "$program" check build/libmesh.so
    [ "$expected" = 0 ] || has_error 'one call, or a reason for none'
}

call_c='CALL(mesh_c, 0, THEN(mesh_a(), mesh_c()))'
with_rows 0 "$call_c" 'CALL(mesh_d, 0,' '     mesh_d())'
with_rows 1 "$call_c"
with_rows 1 "$call_c" 'CALL(mesh_d, 0, mesh_c())'
with_rows 1 "$call_c" 'NO_CALL("pure", mesh_d mesh_gone)'
with_rows 1 "$call_c" 'NO_CALL("pure", mesh_c mesh_d)'
