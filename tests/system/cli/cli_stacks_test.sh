#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that the stacks of crashed and stuck handlers name a module's static functions, and never those of another build.
#   cli_stacks_test.sh MESH TREE
. "$(dirname "$0")/../../support/lib.sh"
tree="$2"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh MESH_SPIN_US=0
cd "$dir" || exit

cat >m.c <<END
#include <mesh.h>
#include <stdlib.h>
#include <unistd.h>
static int NAME(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (mesh_match(message, ":linger") == MESH_OK) {
        sleep(1); /* the signal that takes its stack ends this early */
        return mesh_reply(from, message);
    }
    abort();
}
static const mesh_module m = {.size = sizeof m, .name = "M", .handle_call = NAME};
MESH_PLUGIN(&m);
END
# build FUNCTION FLAGS…
build() {
    handler="$1"
    shift
    run 0 cc -g -shared -fPIC -Wl,--build-id -I"$tree/include" -DNAME="$handler" "$@" m.c -o new.so
    mv new.so m.so
}
start() {
    name="$1"
    "$program" run --name "$name@127.0.0.1" --module m.so --capability c --reloadable --stuck-ms 20 >"$name.log" 2>&1 &
    node=$!
    await grep -q 'is ready' "$name.log"
}
online() { "$program" "$@" --node "$name@127.0.0.1" --timeout-ms 100000; }
crash() {
    run 1 online call c M id :crash
    wait "$node" || true
    run 0 cat "$name.log"
}
names_stuck_handler() { online call c M id :linger >/dev/null && grep -q 'is stuck.* < second+0x' a.log; }

# The names come from the private copy of the build that runs.
build first
start a
build second
run 0 online reload --wait-ms 100000
build third
await names_stuck_handler
crash
has '^\./m\.so\(second\+0x'

# A stripped file has none, but the command finds the line in the original.
cp m.so whole.so
strip m.so
start b
crash
has '^\./m\.so\(\+0x'
mv whole.so m.so
run 0 sh -c "$(grep -o "addr2line .*/m\.so'.*" b.log)"
has '^third at .*m\.c:10'

# A file that is loaded in place has been replaced.
build fourth -Wl,-rpath,"\$ORIGIN"
start c
build eighth -Wl,-rpath,"\$ORIGIN"
crash
has '^\./m\.so\(\+0x'
