#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# Exchanges the stores and exports of a typed module with the previous release, and runs beside it. The records of types
# must protect the data whichever release has written them.
#   types.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
. "$root/tests/chaos/upgrade/nodes.sh"

compile_for_both sensor upgrade_sensor.cpp
run 0 c++ -std=c++17 -shared -fPIC -I "$root/include" -D FINER_KEY "$root/tests/chaos/modules/upgrade_sensor.cpp" \
    -o "$dir/new/finer.so"

capability=iot
stop_without_complaint() {
    stop "$1"
    if grep -iE 'error|misreads|unreadable|orphans' "$dir/$1.err"; then fail "the $1 node has complained"; fi
}

ids=$(seq 1 8)
count=0
# Adds a reading to each sensor, which must have all earlier ones and be found by its tag.
record_all() {
    count=$((count + 1))
    for id in $ids; do
        run 0 ask "$1" call iot Sensor "$id" :record
        has_line "{$count, $count}"
    done
    finds_all "$1" "{$((count * 1800)), :second}"
}
finds_all() {
    run 0 ask "$1" ids iot --module Sensor --tag "uptime=$2"
    [ "$(grep -c Sensor "$dir/out")" = 8 ] || fail "the $1 node does not find every sensor by $2"
}
# serve old|new
serve() {
    start "$1" sensor
    record_all "$1"
    stop_without_complaint "$1"
}
# The build with another key neither prunes nor misses the fresh rows. The next record_all shows that they are intact.
refuses_finer_key() {
    start new finer
    for message in '{:prune, 1700000000000}' '{:has, 1800000000001}' :record; do
        if ask new call iot Sensor 1 "$message" >"$dir/out" 2>"$dir/err"; then fail "$message is answered"; fi
        has_error readings
    done
    stop new
}
has_records() {
    run 0 "$program" check "$dir/new/sensor.so" --store "$store"
    "$program" check "$dir/new/finer.so" --store "$store" --json >"$dir/out" 2>"$dir/err" && fail "another key passes"
    has '"differences": ?\[[^]]*"misreads"'
}

# A store of the old release works unchanged, and its records protect its rows.
store="$dir/first.db"
serve old
refuses_finer_key
serve new
has_records

# After a roll-back, the old release keeps the records in the store and in its backups.
start old sensor
record_all old
run 0 ask old backup "$dir/backup.db"
stop_without_complaint old
has_records
store="$dir/backup.db"
has_records
refuses_finer_key
serve new

# Each release imports what the other exports from a store with records.
run 0 "$program" export "$dir/new.jsonl" --store "$store"
run 0 "$old_program" export "$dir/old.jsonl" --store "$store"
exported=$count
store="$dir/imported.db"
run 0 "$old_program" import "$dir/new.jsonl" --store "$store"
serve old
start_postgres
store="$postgres_url" count=$exported
run 0 "$program" import "$dir/old.jsonl" --store "$store"

# Both releases serve one database, and then each remains alone.
both_serve() {
    hosts=""
    for id in $ids; do hosts="$hosts $(ask old call iot Sensor "$id" :host)"; done
    case "$hosts" in *old*new* | *new*old*) ;; *) return 1 ;; esac
}
start old sensor
record_all old
start new sensor --connect old@127.0.0.1
await both_serve
record_all old
record_all new
finds_all new "{$((count * 30)), :minute}"
stop_without_complaint new
record_all old
stop_without_complaint old
serve old
has_records
refuses_finer_key
serve new
echo "upgrade: stores and exports of release $release work, and it keeps the records of types"
