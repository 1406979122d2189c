#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests the calls through the server :mesh that are pending when a signal stops its node.
# Exits with 77 if Elixir is not installed.
#   cli_elixir_stop_test.sh MESH SLOW PLAZA    SLOW: slow.c; PLAZA: plaza.c
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

run_node holder --module "$2" --module "$3" --capability hall --drain-ms 100000
holder=$node
run_node relay --connect holder@127.0.0.1 --wait-for 1 --drain-ms 100000
relay=$node
run_node gateway --connect holder@127.0.0.1 --wait-for 1 --drain-ms 100000
gateway=$node
run_node hasty --connect holder@127.0.0.1 --wait-for 1 --drain-ms 300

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
