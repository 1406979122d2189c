#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests the calls through the server :mesh that are pending when a signal stops its node.
# Exits with 77 if Elixir is not installed.
#   cli_elixir_stop_test.sh MESH SLOW PLAZA    SLOW: slow.c; PLAZA: plaza.c
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

ERL_EPMD_PORT=$("$(dirname "$0")/../../support/free_ports.pl" 1 $$)
ERL_EPMD_ADDRESS=127.0.0.1
MESH_COOKIE=secret
export ERL_EPMD_PORT ERL_EPMD_ADDRESS MESH_COOKIE
"$program" epmd >"$dir/epmd.log" 2>&1 &
await test -s "$dir/epmd.log"

# start NAME FLAG…: sets $node.
start() {
    name="$1"
    shift
    "$program" run --name "$name@127.0.0.1" "$@" >"$dir/$name.out" 2>"$dir/$name.err" &
    node=$!
    await grep -q 'is ready' "$dir/$name.out"
}
start holder --module "$2" --module "$3" --capability hall --drain-ms 100000
holder=$node
start relay --connect holder@127.0.0.1 --wait-for 1 --drain-ms 100000
relay=$node
start gateway --connect holder@127.0.0.1 --wait-for 1 --drain-ms 100000
gateway=$node
start hasty --connect holder@127.0.0.1 --wait-for 1 --drain-ms 300

run 0 elixir --hidden --name e@127.0.0.1 --cookie secret \
    --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/stop.exs" "$dir" "$relay" "$gateway" "$node" "$holder"
has_line passed
code=0
wait "$node" || code=$?
[ "$code" = 1 ] || fail "the node that gave up a call ended with $code"
for pid in "$relay" "$gateway" "$holder"; do
    wait "$pid" || fail "a node ended with $?"
done
grep -q 'stopping with rpc calls still pending' "$dir/hasty.err" || fail "$(cat "$dir/hasty.err")"
