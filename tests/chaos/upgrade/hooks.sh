#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir and old
# Sends a hook to a process on a node of release 0.3. The sender gets 501, no handler runs, and no id is saved.
#   hooks.sh MESH [OLD]    OLD: where that release is installed; by default it is built in build/chaos/0.3
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/release.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/chaos/upgrade/nodes.sh"

cat >"$dir/count.c" <<'END'
#include <mesh.h>
struct count {
    int calls;
};
static const mesh_field fields[] = {MESH_FIELD(struct count, calls), {0}};
static int on_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    return mesh_replyf(from, "~i", ++((struct count *)state)->calls);
}
static const mesh_module count = {sizeof count, "Count", .fields = fields, .durable = true, .handle_call = on_call};
MESH_PLUGIN(&count);
END
run 0 cc -shared -fPIC -I "$old/include" "$dir/count.c" -o "$dir/count.so"

capability=billing
store="$dir/store.db"
port=$("$root/tests/support/free_ports.pl" 2 $$ | awk '{ last = $NF } END { print last }')
start old count
"$program" run --cookie mesh --name new@127.0.0.1 --listen 127.0.0.1 --connect old@127.0.0.1 \
    --public "127.0.0.1:$port" --public-hook '/hooks/{id}=billing:Count:{id}' >"$dir/new.out" 2>"$dir/new.err" &
echo $! >"$dir/new.pid"
await grep -q 'is ready' "$dir/new.out"

run 0 ask old call billing Count known :count
has_line 1
for id in known stranger; do
    run 0 curl -s --noproxy '*' -w '%{http_code}\n' -d body "http://127.0.0.1:$port/hooks/$id"
    has MESH_ENOCLIENTS
    has_line 501
done
run 0 ask old call billing Count known :count
has_line 2
stop new
stop old
run 0 "$program" ids billing --store "$store"
has known
if grep -q stranger "$dir/out"; then fail "a refused hook has left an id"; fi
