#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# Awake processes move between this build and release 0.4, with different versions of their module. They must restart
# and keep their states. Then that release saves nil as their state, and this build must start them.
#   awake.sh MESH [OLD]    OLD: where that release is installed; by default it is built in build/chaos/0.4
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
. "$(dirname "$0")/../../support/release.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
release=0.4
. "$root/tests/chaos/upgrade/nodes.sh"
source="$root/tests/chaos/modules/upgrade_counter"
run 0 cc -shared -fPIC -I "$old/include" -D SAVES=0 "$source.c" -o "$dir/stateless.so"
run 0 cc -shared -fPIC -I "$old/include" -D SAVES=1 "$source.c" -o "$dir/fields.so"
run 0 cc -shared -fPIC -I "$old/include" -D SAVES=2 "$source.c" -o "$dir/durable.so"
run 0 c++ -std=c++17 -shared -fPIC -I "$old/include" "$source.cpp" -o "$dir/typed.so"
run 0 cc -shared -fPIC -I "$old/include" "$root/tests/chaos/modules/upgrade_relay.c" -o "$dir/absent.so"
start_postgres
count=6 scenarios=0

# add AMOUNT TOTAL: adds to each id, on the node that is serving.
add() {
    for id in $(seq "$count"); do
        run 0 ask "$serving" call "$capability" Counter "$id" "{:add, $1}"
        has_line "$2"
    done
}
# begin NODE MODULE: starts the first node of a new capability, whose ids get the total 100.
begin() {
    scenarios=$((scenarios + 1))
    capability="math$scenarios" serving="$1"
    echo "$capability begins on the $1 node with the $2 module"
    start "$1" "$2"
    add 100 100
}
holds_shards() { ask "$1" stats --json | grep -q "\"$1@[^,]*, \"held\": [1-9]"; }
# move NODE MODULE: replaces the node that is serving.
move() {
    start "$1" "$2" --connect "$serving@127.0.0.1"
    await holds_shards "$1"
    stop "$serving"
    serving="$1"
}
are_running() { ask "$serving" stats --json | grep -qE "\"processes\": ?$count\b"; }

# there_and_back NODE MODULE NODE MODULE TOTAL TOTAL: the totals after adding 1 on the second node, and back on the first.
there_and_back() {
    begin "$1" "$2"
    move "$3" "$4"
    if [ "$4" != absent ]; then
        await are_running
        add 1 "$5"
    fi
    move "$1" "$2"
    await are_running
    add 0 "$6"
    stop "$1"
    if grep 'stray nil' "$dir/new.err"; then fail "a beacon was saved"; fi
}

store=""
there_and_back old stateless new stateless 1 0
there_and_back old stateless new fields 1 0
there_and_back old fields new stateless 1 100
store="$postgres_url"
there_and_back old stateless new fields 1 0
there_and_back old stateless new typed 1 0
there_and_back old fields new durable 101 101
there_and_back old durable new fields 101 101
there_and_back new durable old fields 101 101
there_and_back new fields old durable 101 101
there_and_back new fields old stateless 1 100
there_and_back new durable old absent - 100
there_and_back old durable new absent - 100

# repair MODULE: release 0.4 cannot start the ids with that module, and this build can.
repair() {
    start old "$1"
    run 1 ask old call "$capability" Counter 1 '{:add, 0}'
    has_error MESH_EINIT
    stop old
    serving=new
    for total in 5 10; do
        start new "$1"
        add 5 "$total"
        stop new
    done
}

for repaired in fields durable typed; do
    store="$postgres_url"
    begin old stateless
    move old2 fields
    stop old2
    repair "$repaired"

    store=""
    begin old stateless
    store="$dir/$repaired.db"
    move old2 fields
    stop old2
    repair "$repaired"
done
echo "upgrade: awake processes have passed $scenarios scenarios with release 0.4"
