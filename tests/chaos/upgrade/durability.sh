#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# A node of the previous release and one of this build relieve each other on one PostgreSQL store, while a client adds
# to the same scores. Their module has no `durable` setting, so release 0.6 keeps it in memory and later ones do not.
# Then this build has it in memory too, and passes on checkpoints. Each answer must count every earlier addition.
#   durability.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
. "$root/tests/chaos/upgrade/nodes.sh"
capability=scores
compile_for_both score upgrade_score.c
start_postgres
store="$postgres_url"
echo 0 >"$dir/total"

# add_to_all old|new: adds a point to each score through that node. Every other id also makes a checkpoint.
add_to_all() {
    total=$(($(cat "$dir/total") + 1))
    for id in 1 2 3 4 5 6 7 8; do
        answer=$(ask "$1" call scores Score "$id" '{:add, 1}' 2>&1) || true
        [ "$answer" = "$total" ] || fail "score $id should be $total, but the $1 node has answered: $answer"
        [ $((id % 2)) = 1 ] || ask "$1" call scores Score "$id" :keep >/dev/null
    done
    echo "$total" >"$dir/total"
}

# while_adding old|new COMMAND…: runs the command while a client adds through that node.
while_adding() {
    rm -f "$dir/done"
    (until [ -e "$dir/done" ]; do add_to_all "$1"; done) &
    client=$!
    shift
    "$@"
    : >"$dir/done"
    wait "$client" || fail "an addition was lost or has failed during: $*"
}

serves_some() { ask "$1" ring scores | grep -qE "^$1@127\.0\.0\.1 +1 +[1-9]"; }
join() {
    start "$1" score --connect "$(other_than "$1")@127.0.0.1"
    await serves_some "$1"
    sleep 2 # the shards move after a quiet second
}
# relieve old|new: starts that node beside the other, which then stops.
relieve() {
    while_adding "$(other_than "$1")" join "$1"
    while_adding "$1" stop "$(other_than "$1")"
    add_to_all "$1"
}

start old score
add_to_all old
relieve new
kill -KILL "$(cat "$dir/new.pid")"
wait "$(cat "$dir/new.pid")" || true
start new score
add_to_all new
relieve old
relieve new

stop new
run 0 cc -shared -fPIC -D SCORE_IN_MEMORY -I "$root/include" "$root/tests/chaos/modules/upgrade_score.c" \
    -o "$dir/new/score.so"
start new score
add_to_all new
relieve old
relieve new
stop new
