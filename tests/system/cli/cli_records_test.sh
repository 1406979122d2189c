#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Tests the records of types in real stores, and the commands that must keep or ignore them.
#   cli_records_test.sh MESH PURSE SWAPPED file|postgres    PURSE, SWAPPED: the builds of purse.cpp
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
purse="$2" swapped="$3" engine="$4" store="$dir/purse.db"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh
if [ "$engine" = postgres ]; then
    start_postgres
    store="$postgres_url"
fi

# start MODULE STORE
start() {
    : >"$dir/node"
    "$program" run --name a@127.0.0.1 --listen 127.0.0.1 --module "$1" --capability shop --store "$2" >>"$dir/node" 2>&1 &
    pid=$!
    await grep -q 'is ready' "$dir/node"
}
stop() {
    kill "$@" "$pid"
    wait "$pid" 2>/dev/null || true
}
online() { "$program" "$@" --node a@127.0.0.1 --timeout-ms 60000; }
pays() {
    run 0 online call shop Purse "$1" :pay
    has_line "$2"
}
refuses() {
    start "$swapped" "$1"
    await grep -q 'changed types would misread saved data' "$dir/node"
    ! online call shop Purse a :pay >"$dir/out" 2>"$dir/err" || fail "the state was misread"
    has_error 'misreads: Purse state\.last.*MESH_SAVED_AS'
}

start "$purse" "$store"
pays a 1
pays b 1
stop -9

refuses "$store"
run 0 online show shop Purse a
has 'paid: 1'
run 0 online forget shop Purse b
[ "$engine" = postgres ] || run 0 online backup "$dir/backup.db"
stop -TERM

run 0 "$program" export --store "$store"
[ "$(grep -c Purse "$dir/out")" = 1 ] || fail "the export has more than the state"
run 0 "$program" export "$dir/typed.jsonl" --with-types --store "$store"
copy="$dir/copy.db"
if [ "$engine" = postgres ]; then
    run 0 "$postgres_bin/psql" "$store" -c 'create database copied'
    copy="$store&dbname=copied"
fi
for _ in first resumed; do run 0 "$program" import "$dir/typed.jsonl" --store "$copy"; done
"$program" export --with-types --store "$copy" | cmp - "$dir/typed.jsonl" || fail "the copy differs"
refuses "$copy"
stop -TERM
if [ "$engine" = file ]; then
    run 0 "$program" rescue "$dir/backup.db" "$dir/rescued.db"
    refuses "$dir/rescued.db"
    stop -TERM
fi

start "$purse" "$store"
pays a 2
pays b 1
stop -TERM
! grep 'change=' "$dir/node" || fail "the refused build has left a record"

# Of two conflicting builds that race for the first write to a database, exactly one serves.
[ "$engine" = postgres ] || exit 0
run 0 "$postgres_bin/psql" "$store" -c 'create database race'
racer() {
    "$program" run --name "$1@127.0.0.1" --listen 127.0.0.1 --module "$2" --capability "$1" \
        --store "$store&dbname=race" >"$dir/$1" 2>&1 &
    await grep -q 'is ready' "$dir/$1"
}
race() { "$program" call "$1" Purse a :pay --node "$1@127.0.0.1" --timeout-ms 60000 >"$dir/$1.out" 2>&1 || true; }
racer left "$purse"
racer right "$swapped"
race left &
race right
wait $!
run 0 cat "$dir/left.out" "$dir/right.out"
has_line 1
has 'misreads: Purse state\.last'
