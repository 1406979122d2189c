#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir, node and postgres_url
# Runs the game and the job service of docs/regions.md on three nodes, through a reload, drains, restarts and a kill.
# regions_users.c makes the load, and has the oracle.
#   regions_test.sh MESH USERS ARENA.so JOBS.so NEXT-ARENA.so NEXT-JOBS.so
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
export MESH_COOKIE=regions-and-tenants
start_postgres
start_epmd
cp "$3" "$dir/arena.so"
cp "$4" "$dir/jobs.so"

# start NAME CAPABILITY…
start() {
    name=$1
    shift
    MESH_CAPABILITIES="$*" run_node "$name" --store "$postgres_url" --module "$dir/arena.so" --module "$dir/jobs.so" \
        --reloadable
    eval "$name=$node"
}

# stop PID: the node must report no loss, and no node a mistake of the examples.
stop() {
    kill "$1"
    wait "$1" || fail "a node has stopped with a loss: $(grep -E 'WARN|ERROR' "$dir"/?.err)"
    ! grep -E 'hazard=|is overdue|message failed|process crashed' "$dir"/?.err || fail "an example has made a mistake"
}

# users COMMAND: see regions_users.c.
users() {
    echo "$*" >&3
    read -r _ <&4 || fail "the users have ended at '$*'"
}

# has_shards CAPABILITY NODE…: its ring has exactly these nodes.
has_shards() {
    capability=$1
    shift
    [ "$("$program" ring "$capability" --node b@127.0.0.1 | awk -F @ 'NR > 1 { printf "%s ", $1 }')" = "$* " ]
}

start a eu acme bakery library
start b us acme bakery library
start c eu us
mkfifo "$dir/commands" "$dir/answers"
"$2" <"$dir/commands" >"$dir/answers" &
load=$!
exec 3>"$dir/commands" 4<"$dir/answers"

# No planned change may fail a call, and players wait through each.
users wait eu
cp "$5" "$dir/arena.so"
cp "$6" "$dir/jobs.so"
run 0 "$program" reload --all --node b@127.0.0.1 --wait-ms 60000
[ "$(grep -c ' reloaded ' "$dir/out")" = 3 ] || fail "not every node has reloaded"
users match eu

# The lobby is on one of these two, so it moves with its players.
for drained in a c; do
    users wait eu
    run 0 "$program" drain $drained@127.0.0.1
    users match eu
    run 0 "$program" drain $drained@127.0.0.1 --undo
    await has_shards eu a c
done

# The noisy tenant moves to the third node, away from the quiet ones.
users wait eu
stop "$c"
start c eu us acme
stop "$a"
start a eu bakery library
stop "$b"
start b us bakery library
await has_shards acme c
users match eu

users wait eu
users expect_losses
kill -9 "$c"
users match eu

# Europe loses its last node. Its waiting players and new ones fall back, and its matches pause.
users wait eu
stop "$a"
users match us
users wait us
users match us

start a eu bakery library
start c eu us acme
users wait eu
users match eu
users end
wait "$load" || fail "the users have failed"
