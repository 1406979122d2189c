#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests what `mesh reload` says about changed types, on a node with a store and one without.
#   cli_reload_types_test.sh MESH TREE
. "$(dirname "$0")/../../support/lib.sh"
tree="$2"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh MESH_SPIN_US=0
cd "$dir" || exit

# build TYPE MEMBER [ROW [MORE-MODULES]]
build() {
    cat >wallet.c <<END
#include <mesh.h>
struct wallet { $1 $2; };
static int merge(void *state, mesh_term value)
{
    int more = 0, rc = mesh_match(value, "~i", &more);
    ((struct wallet *)state)->$2 += more;
    return rc;
}
static const mesh_field fields[] = {MESH_FIELD(struct wallet, $2), ${3:-} {0}};
static int add(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    return mesh_replyf(from, "~i", (int)++((struct wallet *)state)->$2);
}
static const mesh_module wallet = {.size = sizeof wallet, .name = "Wallet", .fields = fields, .handle_call = add};
static const mesh_module twin = {.size = sizeof twin, .name = "Twin", .fields = fields, .handle_call = add};
MESH_PLUGIN(&wallet ${4:-});
END
    run 0 cc -shared -fPIC -I"$tree/include" wallet.c -o wallet.so
}
start() {
    name="$1"
    shift
    "$program" run --name "$name@127.0.0.1" --module wallet.so --capability "$name" --reloadable "$@" >"$name.log" 2>&1 &
    await grep -q 'is ready' "$name.log"
}
adds() {
    for name in a b; do
        run 0 "$program" call $name Wallet id :add --node $name@127.0.0.1 --timeout-ms 100000
        has_line "$1"
    done
}
reload() {
    exit_code="$1"
    shift
    run "$exit_code" "$program" reload --timeout-ms 100000 --wait-ms 100000 "$@"
}

build int coins
start a --store a.db
start b --connect a@127.0.0.1 --wait-for 1
adds 1

build bool coins
reload 1 a@127.0.0.1 --all --strict
has '^a@127.0.0.1 +failed '
has '^b@127.0.0.1 +not tried '
has_error '^mesh reload: a@127.0.0.1: unreadable: Wallet state.coins: '
has_error 'keeps the old code'
reload 1 b@127.0.0.1 --strict --json
has '"result": "failed", .*"differences": \[\{"verdict":"unreadable","module":"Wallet","path":"state.coins",.*"refuses":true'
adds 2

build int gold 'MESH_RENAMED("coins"),'
reload 0 a@127.0.0.1 --strict --json
has '"result": "reloaded", .*"differences": \[\]'
adds 3

build int gold
reload 1 b@127.0.0.1
has_error '^mesh reload: b@127.0.0.1: orphans data: Wallet state.coins: coins is gone and gold is new.*MESH_RENAMED\("coins"\)'
await grep -q 'coins is gone and gold is new' b.log

build int coins
reload 0 a@127.0.0.1 --all --strict
adds 4

# A node does not start with the renamed member either.
build int gold
run 0 "$program" backup copy.db --node a@127.0.0.1
run 1 "$program" run --name c@127.0.0.1 --module wallet.so --capability a --store copy.db
has_error 'coins is gone and gold is new.*MESH_RENAMED\("coins"\).*MESH_DROPPED\("coins"\)'

# If a state has both fields, their values must be merged.
build 'int coins; int' gold 'MESH_FIELD(struct wallet, coins),'
reload 0 a@127.0.0.1 --all
adds 1
build int gold 'MESH_RENAMED("coins"),'
reload 1 a@127.0.0.1
has_error 'field gold: given a second time as :coins'
build int gold 'MESH_RENAMED("coins"), MESH_CONVERT("gold", merge),'
reload 0 a@127.0.0.1 --all --strict
adds 6

# A conversion that reads only the old type would refuse the next snapshot.
build double gold 'MESH_RENAMED("coins"), MESH_CONVERT("coins", merge),'
run 0 "$program" import - --edited --store old.db <<END
{"kind":"state","capability":"a","module":"Wallet","id":"id","state":{"coins":5}}
END
run 3 "$program" check wallet.so --store old.db
has 'after the next save, field coins: the conversion refused 5.0'

# A strict check sees a later change of a converted field, in each module that has it.
build int coins 'MESH_CONVERT("coins", merge),' ', &twin'
mv wallet.so released.so
build short coins 'MESH_CONVERT("coins", merge),' ', &twin'
run 0 "$program" check wallet.so released.so
run 0 "$program" check wallet.so wallet.so --strict
run 3 "$program" check wallet.so released.so --strict --ignore 'Twin state.coins'
has '^unreadable: Wallet state.coins: it was int32_t'
run 1 "$program" check wallet.so released.so --strict --ignore state.coins
has_error "several modules differ at state.coins: .*--ignore 'Twin state.coins'"
