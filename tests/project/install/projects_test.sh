#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets dir
# Follows the README of each kind of project that `mesh new` writes, with an installed Mesh, and kills its node.
# tests/project/deploy/image.sh builds the images.
#   projects_test.sh BUILD-FOLDER [MESH]    MESH: another program that writes the projects
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/lib.sh"
run 0 cmake --install "$1" --prefix "$dir/prefix"
libdir=$(dirname "$(find "$dir/prefix" -name libmesh.so.1)")
warnings="-Wall -Wextra $("$root/scripts/check/tested.sh" --werror)"
ERL_EPMD_PORT=$("$root/tests/support/free_ports.pl" 1 $$)
unset MESH
export ERL_EPMD_PORT ERL_EPMD_ADDRESS=127.0.0.1 HOME="$dir" PATH="$dir/prefix/bin:$PATH"
export LD_LIBRARY_PATH="$libdir" PKG_CONFIG_PATH="$libdir/pkgconfig" CMAKE_PREFIX_PATH="$dir/prefix"
# To save time, nothing is optimised, and make reuses the objects of mesh dev.
echo 'set(CMAKE_CXX_FLAGS_RELWITHDEBINFO -O0 CACHE STRING "")' >"$dir/quick.cmake"
export CFLAGS="$warnings" CXXFLAGS="$warnings" CMAKE_TOOLCHAIN_FILE="$dir/quick.cmake"
export MAKEFLAGS='PRECOMPILED= OUT=.mesh/build'
patience_s=600 # for a compiler on a busy machine
export patience_s

# commands PATTERN: prints the README's commands that begin with it.
commands() {
    sed -n 's/^    //p' README.md | grep -E "^($1)"
}

# follow COMMANDS: runs each line. Its comment, if any, is the expected output.
follow() {
    [ -n "$1" ] || fail "the README lacks a command"
    echo "$1" | sed -E 's/^mesh (call|cast) /&--timeout-ms 100000 /' >"$dir/commands"
    while read -r line; do
        run 0 sh -c "$line" </dev/null
        case "$line" in *' # '*) has_line "${line##* # }" ;; esac
    done <"$dir/commands"
}

has_settled() {
    grep -qE "$1|save a file to try again" "$dir/log" || ! kill -0 "$node"
}

# start COMMAND READY: starts a node, and waits for that pattern in its output.
start() {
    : >"$dir/log"
    sh -c "exec $1" >>"$dir/log" 2>&1 &
    node=$!
    await has_settled "$2"
    grep -qE "$2" "$dir/log" || fail "$1: $(cat "$dir/log")"
}

# stop SIGNAL: the node must not have complained.
stop() {
    ! grep -iE '\<(warn|warning|error|hazard)\>' "$dir/log" || fail "the node complains"
    kill "-$1" "$node"
    wait "$node" || [ "$1" = KILL ] || fail "the node has not stopped cleanly"
}

check_dev() {
    calls=$(commands 'mesh (call|cast)' | sed 's/ --cookie secret//') # as the README of 0.6 says
    start 'mesh dev' '^mesh dev: ready'
    follow "$calls"
    stop TERM
    start 'mesh dev --config mesh.yml' '^mesh dev: ready'
    follow "$(echo "$calls" | tail -n 1)"
    stop TERM
}

check_build() {
    follow "$(commands 'make|cmake|ctest')"
    has 'all tests passed|100% tests passed'
    run 0 nm -D --defined-only "$(find . -maxdepth 2 -name shop.so)"
    ! grep -v ' mesh_plugin_actor_' "$dir/out" | grep -E ' u |counter|product' || fail "the module exports its own symbols"
}

# The README's last call reads what the cast has changed, so that change is saved.
check_run() {
    start "$(commands 'mesh run')" 'is ready'
    follow "$(commands 'mesh (call|cast)')"
    stop KILL
    start "$(commands 'mesh run')" 'is ready'
    follow "$(commands 'mesh call' | tail -n 1)"
    stop TERM
    start "$(commands 'mesh run' | sed 's/ --store [^ ]*//')" 'is ready'
    follow "$(commands 'mesh (call|cast)')"
    stop TERM
}

check_settings_of_image() {
    follow "$(sed -n '/image\.yml/s/^RUN //p' Dockerfile)"
    sed -i "s|/var/lib/mesh|$PWD|" merged.yml
    (umask 077 && printf '%064d' 1 | tee .erlang.cookie http-token >jwt-key)
    run 0 mesh check-config merged.yml
    has '^capabilities +shop '
    has '^modules +/modules/shop.so '
}

for kind in "" --live --cmake "--live --cmake" --cpp "--live --cpp --cmake" \
    ${LONG_TESTS:+"--live --cpp" "--cpp --cmake"}; do
    echo "mesh new shop $kind"
    cd "$dir" || exit
    rm -rf shop
    # shellcheck disable=SC2086 # a list of words
    run 0 "${2:-mesh}" new shop $kind
    cd shop || exit
    ! commands . | grep -vE '^(mesh (dev$|run|call|cast)|make|cmake|ctest|docker)' || fail "this command is not tested"
    check_dev
    check_build
    [ -d page ] || check_run
    check_settings_of_image
done
