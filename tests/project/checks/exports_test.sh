#!/bin/sh
# Takes a small library through several releases with cmake/exports.cmake and scripts/check/exports.sh. A new function
# needs only `make exports`, and a released symbol version neither gains nor loses a function. Each function also
# needs its row in the test of endings.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
set -- scripts/check/exports.sh
# shellcheck source=tests/support/lib.sh
. "$root/tests/support/lib.sh"
cd "$dir"
mkdir -p src include/mesh scripts/check tests/simulated/endings
rows=tests/simulated/endings/functions.def
cp "$root/$program" "$program"
touch CHANGELOG.md src/exports.txt
cat >src/CMakeLists.txt <<CMAKE
cmake_minimum_required(VERSION 3.22)
project(mesh VERSION \${RELEASE} LANGUAGES C)
include("$root/cmake/exports.cmake")
add_library(mesh SHARED mesh.c)
mesh_export(mesh)
CMAKE

# build MINOR PATCH FUNCTION…
build() {
    printf '#define MESH_VERSION_%s\n' "MAJOR 0" "MINOR $1" "PATCH $2" >include/mesh/version.h
    release="0.$1.$2"
    shift 2
    printf 'void %s(void) {}\n' internal "$@" >src/mesh.c
    printf '/* Rows. */\nNO_CALL("pure",\n    %s)\n' "$*" >$rows
    run 0 cmake -S src -B build -G Ninja -D RELEASE="$release"
    run 0 cmake --build build --clean-first
}

# accepted LIST: the check fails until `make exports` has written this list.
accepted() {
    run 1 "$program" check build/libmesh.so
    has_error 'make exports'
    run 0 "$program" write build/libmesh.so
    run 0 "$program" check build/libmesh.so
    [ "$(cut -d ' ' -f 1,2 src/exports.txt | xargs)" = "$1" ] || fail "the list is $(cat src/exports.txt)"
}

# refused MESSAGE
refused() {
    for command in write check; do
        run 1 "$program" $command build/libmesh.so
        has_error "$1"
    done
}

build 9 0 mesh_a mesh_b
accepted "MESH_0.9 mesh_a mesh_b"
build 10 0 mesh_a mesh_b mesh_draft
accepted "MESH_0.9 released mesh_a mesh_b MESH_0.10 mesh_draft"
build 10 0 mesh_a mesh_b mesh_c
accepted "MESH_0.9 released mesh_a mesh_b MESH_0.10 mesh_c"

build 10 0 mesh_a mesh_c
refused 'MESH_0.9 is released'
cp src/exports.txt good
sed /mesh_b/d good >src/exports.txt
refused 'was edited'
sed /MESH_0.10/d good >src/exports.txt
build 10 0 mesh_a mesh_b mesh_c
refused 'was edited'
cp good src/exports.txt

echo '## 0.10.0 (2000-01-01)' >CHANGELOG.md
build 10 0 mesh_a mesh_b mesh_c mesh_d
refused 'MESH_0.10 is released'
build 10 1 mesh_a mesh_b mesh_c mesh_d
accepted "MESH_0.9 released mesh_a mesh_b MESH_0.10 released mesh_c MESH_0.10.1 mesh_d"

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
