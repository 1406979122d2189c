#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Tests two nodes that store accounts in one PostgreSQL database. After one is killed, the other has every acknowledged
# balance, and transfers that were in flight arrive exactly once. Then mesh reclaim, and mesh forget during an outage.
#   cli_postgres_test.sh MESH MODULE TALLY    MODULE: plain_account.c; TALLY: tally.c
# Exits with 77 if PostgreSQL is not installed.
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
module="$2"

use_private_epmd
export HOME="$dir"
start_postgres

start() {
    "$program" run --cookie mesh --name "$1@127.0.0.1" --listen 127.0.0.1 --connect a@127.0.0.1 --connect b@127.0.0.1 \
        --wait-for 1 --module "$module" --capability accounts --store "$postgres_url" \
        >"$dir/$1.out" 2>"$dir/$1.err" &
    pid=$!
}
# call NODE ID MESSAGE
call() { "$program" call accounts Account "$2" "$3" --cookie mesh --node "$1@127.0.0.1"; }
balance_is() { [ "$(call a "$1" :balance)" = "$2" ]; }

start a
node_a=$pid
start b
node_b=$pid
await grep -q 'is ready' "$dir/a.out"
await grep -q 'is ready' "$dir/b.out"
for id in 1 2 3 4 5 6 7 8; do
    [ "$(call a "$id" "{:deposit, $id}")" = "$id" ] || fail "a deposit at one node"
    [ "$(call b "$id" '{:deposit, 100}')" = $((100 + id)) ] || fail "a deposit at the other"
done
# Each gives ten cents to the next one, in a ring: in the end all have what they had.
for node in a b a b; do
    for id in 1 2 3 4 5 6 7 8; do
        call "$node" "$id" "{:transfer, \"$((id % 8 + 1))\", 10}" >"$dir/transfer" || fail "a transfer: $(cat "$dir/transfer")"
    done
done
kill -KILL "$node_b"
for id in 1 2 3 4 5 6 7 8; do
    await balance_is "$id" $((100 + id))
done

# What a forgotten sender leaves is reclaimed only while no node runs, and its id can post again.
no_letters() { [ "$("$program" letters --all --json --cookie mesh --node a@127.0.0.1)" = '[]' ]; }
reclaims() { "$program" reclaim "$postgres_url" accounts Account --retired-ids --yes >"$dir/out" 2>"$dir/err"; }
await no_letters
run 0 "$program" forget accounts Account 1 --cookie mesh --node a@127.0.0.1
run 1 "$program" reclaim "$postgres_url" accounts Account
has '^marks kept: 1; forgotten senders kept: 1$'
if reclaims; then fail "rows are reclaimed beside a node"; fi
grep -q 'nodes serve a capability: stop them first' "$dir/err" || fail "no reason for the refusal"
kill "$node_a"
wait "$node_a"
await reclaims
has '^marks deleted: 1; forgotten senders deleted: 1$'
start a
start b
await balance_is 2 102
run 0 call a 1 '{:deposit, 5}'
run 0 call a 1 '{:transfer, "2", 5}'
await balance_is 2 107

# A module is not forgotten while a node keeps a snapshot of it, which would be saved afterwards.
sql() { "$postgres_bin/psql" -XAtq "$postgres_url" -c "$1"; }
forget_tallies() { "$program" forget tallies Tally --yes --cookie mesh --node a@127.0.0.1; }
sql "ALTER TABLE mesh_states ADD CONSTRAINT outage CHECK (module <> 'Tally')"
"$program" run --cookie mesh --name c@127.0.0.1 --listen 127.0.0.1 --connect a@127.0.0.1 --wait-for 1 --module "$3" \
    --capability tallies --store "$postgres_url" --idle-timeout-ms 1 >"$dir/c.out" 2>"$dir/c.err" &
await grep -q 'is ready' "$dir/c.out"
run 0 "$program" call tallies Tally x 1 --cookie mesh --node c@127.0.0.1
await grep -q 'keeping them and retrying' "$dir/c.err"
run 1 forget_tallies
has_error 'c@127.0.0.1 has snapshots of this module that its store has not confirmed'
sql 'ALTER TABLE mesh_states DROP CONSTRAINT outage'
await forget_tallies
[ "$(sql "SELECT count(*) FROM mesh_states WHERE module = 'Tally' AND state IS NOT NULL")" = 0 ] || fail "a state remains"

# Running processes that were never saved are forgotten too, on a node other than the one that is asked.
"$program" run --cookie mesh --name d@127.0.0.1 --listen 127.0.0.1 --connect a@127.0.0.1 --wait-for 1 --module "$3" \
    --capability scores --store "$postgres_url" >"$dir/d.out" 2>"$dir/d.err" &
await grep -q 'is ready' "$dir/d.out"
score() { "$program" call scores Tally "$1" 5 --cookie mesh --node d@127.0.0.1; }
first=$(score x)
run 0 score y
run 1 "$program" forget scores Tally --cookie mesh --node a@127.0.0.1
has_error 'running processes that would be forgotten, saved or not: 2$'
run 0 "$program" forget scores Tally --yes --cookie mesh --node a@127.0.0.1
has '^processes forgotten: 2;'
[ "$(score x)" = "$first" ] || fail "a running process has kept its state"

# A server that hides its connections can be exported and filled, but an import does not assume that nodes have stopped.
sql 'CREATE ROLE tenant LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO tenant; REVOKE ALL ON pg_stat_activity FROM PUBLIC'
run 0 "$program" export "$dir/one.jsonl" --id 2 --store "$postgres_url&user=tenant"
run 1 "$program" import "$dir/one.jsonl" --overwrite --store "$postgres_url&user=tenant"
has_error 'cannot read pg_stat_activity'
sed 's/"accounts"/"archive"/g' "$dir/one.jsonl" | run 0 "$program" import --store "$postgres_url&user=tenant"
