#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Runs a node of release 0.2 beside one of this build on one PostgreSQL database that has tables, tags and a dead
# letter. The old node must keep them, remove those of a process that it forgets, and be able to restart.
#   tables.sh MESH [OLD]    OLD: where that release is installed; by default it is built in build/chaos/0.2
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
. "$(dirname "$0")/../../support/release.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
if [ $# = 1 ]; then install_release 0.2; else old="$2"; fi

run 0 cc -shared -fPIC -I "$old/include" "$root/tests/chaos/modules/upgrade_module.c" -o "$dir/old.so"
run 0 cc -shared -fPIC -I "$root/include" -D WITH_TABLES "$root/tests/chaos/modules/upgrade_module.c" -o "$dir/new.so"

ports=$("$root/tests/support/free_ports.pl" 3 $$)
ERL_EPMD_PORT="${ports%% *}" ports="${ports#* }"
ERL_EPMD_ADDRESS=127.0.0.1
HOME="$dir"
export ERL_EPMD_PORT ERL_EPMD_ADDRESS HOME
old_pid="" new_pid=""
start_postgres

http_of() { if [ "$1" = old ]; then echo "127.0.0.1:${ports% *}"; else echo "127.0.0.1:${ports#* }"; fi; }
# start old|new PROGRAM: sets $pid
start() {
    "$2" run --cookie mesh --name "$1@127.0.0.1" --listen 127.0.0.1 --connect old@127.0.0.1 --connect new@127.0.0.1 \
        --module "$dir/$1.so" --capability shelves --store "$postgres_url" --http "$(http_of "$1")" \
        >"$dir/$1.out" 2>>"$dir/$1.err" &
    pid=$!
}
start_old() { start old "$old/bin/mesh" && old_pid=$pid && await grep -q 'is ready' "$dir/old.out"; }
start_new() { start new "$program" && new_pid=$pid && await grep -q 'is ready' "$dir/new.out"; }
stop_old() { kill "$old_pid" && wait "$old_pid" && old_pid="" && : >"$dir/old.out"; }
stop_new() { kill "$new_pid" && wait "$new_pid" && new_pid="" && : >"$dir/new.out"; }
# call NODE ID MESSAGE
call() { "$program" call shelves Shelf "$2" "$3" --cookie mesh --node "$1@127.0.0.1"; }
expect() { [ "$(call "$1" "$2" "$3")" = "$4" ] || fail "$2 does not answer $3 with $4: $(cat "$dir/$1.err")"; }
sql() { "$postgres_bin/psql" -X -q -A -t "$postgres_url" -c "$1"; }
count_is() { [ "$(sql "SELECT count(*) FROM $1")" = "$2" ]; }
ids=$(seq 1 16)
# Uses other ids, because it is repeated: a node is ready before its shards have arrived.
both_serve() {
    served=""
    for id in $ids; do served="$served $(call old "probe$id" :visit)"; done
    case "$served" in *old*new* | *new*old*) ;; *) return 1 ;; esac
}

# The new node adds its schema while the old one serves.
start_old
for id in $ids; do expect old "$id" :visit '{:old, 1}'; done
start_new
await both_serve
for id in $ids; do call old "$id" :visit | grep -q ', 2}$' || fail "$id has lost a visit"; done

# A call with a key and unsorted members is handled once, whichever gateway gets it first.
keyed() {
    curl -sS --max-time 60 -H 'Content-Type: application/json' -H "Idempotency-Key: $2" -d '{"b": 1, "a": 2}' \
        "http://$(http_of "$1")/call/shelves/Shelf/keyed$2" | tr -dc 0-9
}
for id in $ids; do
    answers="$(keyed new "n$id") $(keyed old "n$id") $(keyed old "o$id") $(keyed new "o$id")"
    [ "$answers" = "1 1 1 1" ] || fail "a repeated key is answered with: $answers"
done

stop_old
for id in $ids; do expect new "$id" '{:put, 1}' 1 && expect new "$id" '{:put, 2}' 2; done
expect new 1 :remind :ok
await count_is 'mesh_rows WHERE part=6' 1

# The schema and its triggers survive a dump.
stop_new
run 0 "$postgres_bin/pg_dump" --clean -f "$dir/dump.sql" "$postgres_url"
run 0 "$postgres_bin/psql" -X -q -v ON_ERROR_STOP=1 -f "$dir/dump.sql" "$postgres_url"
start_new

# The old node restarts, takes over every process, and then remains alone, as after a roll-back.
start_old
for id in $ids; do call new "$id" :visit | grep -q ', 3}$' || fail "$id has lost a visit"; done
stop_new
for id in $ids; do expect old "$id" :visit '{:old, 4}'; done
expect old 2 :forget :ok
run 0 "$old/bin/mesh" forget shelves Shelf 3 --cookie mesh --node old@127.0.0.1
expect old 2 :visit '{:old, 1}'
count_is mesh_tags 14 || fail "the forgotten processes have tags, or others have lost theirs"
stop_old

start_new
for id in $ids; do
    case "$id" in 2 | 3) expect new "$id" '{:put, 3}' 1 ;; *) expect new "$id" '{:put, 3}' 3 ;; esac
done
run 0 "$program" letters --cookie mesh --node new@127.0.0.1 --json
has '"dead"'
await count_is mesh_table_rows 44
if grep -E 'ERROR|error' "$dir/old.err"; then fail "the old node has logged an error"; fi
echo "upgrade: tables, tags and dead letters have survived a node of release 0.2"
