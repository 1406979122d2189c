#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that nodes with different stores never share durable processes: the node that came first serves all of them.
#   cli_two_stores_test.sh MESH MODULE    MODULE: plain_account.c
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
export HOME="$dir"

start() {
    "$program" run --cookie mesh --name "$1@127.0.0.1" --connect a@127.0.0.1 --connect b@127.0.0.1 \
        --module "$module" --capability accounts --store "$dir/$1.db" >"$dir/$1.out" 2>"$dir/$1.err" &
    pid=$!
    await grep -q 'is ready' "$dir/$1.out"
}
call() { "$program" call accounts Account "$2" "$3" --cookie mesh --node "$1@127.0.0.1"; }

start a
node_a=$pid
for id in 1 2 3 4 5 6 7 8; do
    [ "$(call a "$id" "{:deposit, $id}")" = "$id" ] || fail "a deposit at the first node"
done
start b
node_b=$pid
await grep -q "its durable processes are in $dir/b.db, and those of a@127.0.0.1, which was there first, in $dir/a.db" "$dir/b.err"
for id in 1 2 3 4 5 6 7 8; do
    [ "$(call b "$id" '{:deposit, 100}')" = $((100 + id)) ] || fail "a deposit at the other"
done
kill -KILL "$node_b"
for id in 1 2 3 4 5 6 7 8; do
    [ "$(call a "$id" :balance)" = $((100 + id)) ] || fail "a balance was in the other store"
done

# The excluded node does not take its turn when it restarts first, and an import lets it serve.
kill "$node_a"
wait "$node_a"
start b
await grep -q "its durable processes are in $dir/a.db of a@127.0.0.1, as its own store has noted" "$dir/b.err"
run 1 call b 1 :balance
kill "$pid"
wait "$pid"
# The note is a stored format, which later releases must read.
run 0 python3 -c 'import sqlite3, sys
for name, text in sqlite3.connect(sys.argv[1]).execute("SELECT name, value FROM states WHERE part = 20"):
    print(name.decode(), text.decode())' "$dir/b.db"
has_line "accounts $dir/a.db of a@127.0.0.1"
run 0 "$program" export "$dir/a.jsonl" --store "$dir/a.db"
run 0 "$program" import "$dir/a.jsonl" --store "$dir/b.db"
start b
[ "$(call b 1 :balance)" = 101 ] || fail "a balance after the import"

# If the other store is not wanted, a store's own export suffices.
node_b=$pid
start a
await grep -q 'which was there first' "$dir/a.err"
kill "$pid" "$node_b"
wait "$pid" "$node_b"
run 0 "$program" import "$dir/a.jsonl" --store "$dir/a.db"
start a
[ "$(call a 1 :balance)" = 101 ] || fail "a balance after the import of its own export"

# Forgetting a module does not reach the store of an excluded node, and says so.
echo '{"kind":"state","capability":"accounts","module":"Account","id":"old","state":1}' >"$dir/old.jsonl"
run 0 "$program" import "$dir/old.jsonl" --edited --store "$dir/c.db"
start c
await grep -q 'which was there first' "$dir/c.err"
run 1 "$program" forget accounts Account --yes --cookie mesh --node c@127.0.0.1
has_error 'the store of c@127.0.0.1 still has processes \(1\)'
[ "$(call a 1 :balance)" = 0 ] || fail "the serving node's store was not cleared"
