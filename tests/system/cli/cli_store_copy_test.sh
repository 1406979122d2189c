#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and the postgres_ variables
# Tests that a node whose database is a copy of its peer's answers nothing from it, whether it joins with the copy or
# reconnects to it, and that it serves again once it has the original. Also tests that a peer without access to the
# database does not stop a node that reconnects to the original, and when the stamp of a lost peer is deleted.
#   cli_store_copy_test.sh MESH MODULE    MODULE: the account of examples/bank
# Exits with 77 if PostgreSQL is not installed.
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
module="$2"

use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh
http="127.0.0.1:$(free_ports 1)"
original="$postgres_base"
copy="$postgres_base/copy"
stop_copy() { [ ! -d "$copy" ] || as_postgres "$postgres_bin/pg_ctl" -D "$copy" -m immediate -s stop || true; }
at_exit stop_copy
start_postgres

sql() { "$postgres_bin/psql" -XAtq -h "$1" -U mesh -d postgres -c "$2"; }
# connect NODE SERVER: ends the node's connections, and leads its next ones to that server.
connect() {
    before=$(readlink "$dir/$1.socket") || before="$2"
    ln -sfn "$2" "$dir/$1.socket"
    sql "$before" "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name='$1'" >/dev/null
}
# start NODE SERVER [OPTION...]
start() {
    node="$1"
    connect "$node" "$2"
    shift 2
    "$program" run --name "$node@127.0.0.1" --connect b@127.0.0.1 --module "$module" --capability accounts "$@" \
        --store "postgresql:///postgres?host=$dir/$node.socket&user=mesh&application_name=$node" \
        >"$dir/$node.out" 2>"$dir/$node.err" &
    await grep -q 'is ready' "$dir/$node.out"
}
call() { "$program" call accounts Account "$1" "$2" --node b@127.0.0.1; }
deposit() {
    for id in 1 2 3 4 5 6; do
        [ "$(call "$id" "{:deposit, $1}")" = "$2" ] || fail "the balance of $id is not $2: $(cat "$dir/a.err")"
    done
}
# A read may fail while the node reconnects, but must never be wrong.
read_all() {
    for id in 1 2 3 4 5 6; do
        late=$(($(date +%s) + 100))
        until balance=$(call "$id" :balance 2>"$dir/err"); do
            [ "$(date +%s)" -lt "$late" ] || fail "$id does not answer"
        done
        [ "$balance" = "$1" ] || fail "the balance of $id is $balance instead of $1"
    done
}
logged() { [ "$(grep -c "$2" "$dir/$1.err")" = "$3" ]; }
health_has() { curl -sS "http://$http/health" | grep -q "$1"; }
stamps() { sql "$original" 'SELECT chr(get_byte(name, 0)) FROM mesh_rows WHERE part=10 ORDER BY name' | xargs; }
has_stamps() { [ "$(stamps)" = "$1" ]; }
# date_stamp NODE SECONDS: sets the Unix time of the node's stamp (src/node/storage/store_proof.c).
date_stamp() {
    sql "$original" "UPDATE mesh_rows SET value = overlay(value PLACING int8send($2::int8 * 1000) FROM 9)
        WHERE part=10 AND name='$1@127.0.0.1'"
}
# Sets id to one that the node serves.
serves_some() {
    for id in 1 2 3 4 5 6; do
        "$program" show accounts Account "$id" --node b@127.0.0.1 | grep -q "$1@127.0.0.1" && return
    done
    return 1
}

start b "$original"
deposit 100 100
as_postgres "$postgres_bin/pg_basebackup" -h "$original" -U mesh -D "$copy" -N -c fast
as_postgres "$postgres_bin/pg_ctl" -D "$copy" -l "$copy/log" -s -w -o "-k $copy -c listen_addresses=''" start
deposit 50 150

start a "$copy" --http "$http"
pid_a=$!
await logged a 'ERROR.*one is a copy of the other' 1
await logged b 'ERROR.*one is a copy of the other' 1
run 0 "$program" capabilities --node b@127.0.0.1
has 'nodes disagree'
deposit 1 151
await health_has '"status":"excluded"'
await health_has '"why":"the database is not proven.*or stop'

connect a "$original"
await logged a 'store is proven to be shared' 1
await serves_some a
await health_has '^{"status":"ok"}$'
deposit 1 152

await serves_some a
connect b "$dir/nowhere"
connect a "$original"
await call "$id" :balance
ln -sfn "$original" "$dir/b.socket"

connect a "$original"
connect b "$original"
read_all 152
logged a 'one is a copy of the other' 1 || fail "a reconnect to the same database was refuted"

connect a "$copy"
read_all 152
await logged a 'ERROR.*one is a copy of the other' 2
deposit 1 153
has_stamps 'a b' || fail "not one stamp for each node: $(stamps)"

# b cannot tell a dead peer from one beyond a partition, whose proofs with its own side need its recent stamp.
kill -KILL "$pid_a"
await grep -q 'disconnected peer=a@' "$dir/b.err"
date_stamp a "$(date +%s)"
start c "$original"
await serves_some c
has_stamps 'a b c' || fail "the recent stamp of a lost peer was deleted: $(stamps)"
date_stamp a 0
connect c "$original"
read_all 153
await has_stamps 'b c'
