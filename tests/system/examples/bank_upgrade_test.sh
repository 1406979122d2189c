#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that the typed Account of examples/bank continues with the states, keys and posts of the plain module that it
# has replaced, and that the plain module can take the store back.
#   bank_upgrade_test.sh MESH TYPED PLAIN    TYPED: the account of examples/bank; PLAIN: plain_account.c
. "$(dirname "$0")/../../support/lib.sh"

use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh

# start NAME FLAG...: starts the node, whose output goes to files of that name.
start() {
    name=$1
    shift
    "$program" run --name bank@127.0.0.1 --capability branch --store "$dir/bank.db" "$@" \
        >"$dir/$name.out" 2>"$dir/$name.err" &
    node=$!
    await grep -q 'is ready' "$dir/$name.out"
}
stop() {
    kill "$node"
    wait "$node" || fail "the exit code after SIGTERM"
}
call() { "$program" call "$@" --node bank@127.0.0.1; }
has_balance() { [ "$(call "$1" Account "$2" :balance)" = "$3" ]; }

# The plain module posts to the capability `accounts`. No node serves that yet, so the post stays in the store.
start plain --module "$3"
run 0 call branch Account ada '{:deposit, 100}' --key first
run 0 call branch Account ada '{:transfer, "bob", 30}'
has_line 70
stop

start typed --module "$2" --capability accounts
run 0 call branch Account ada '{:deposit, 100}' --key first
has_line 100
has_balance branch ada 70 || fail "the balance after the upgrade"
await has_balance accounts bob 30
run 0 call accounts Account bob '{:transfer, "eve", 10}'
has_line 20
stop

start again --module "$3" --capability accounts
has_balance accounts bob 20 || fail "the balance after the roll-back"
await has_balance accounts eve 10
stop
