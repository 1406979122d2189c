#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests Elixir processes as live clients, calls on behalf of a user, and the reports of misplaced options and dropped
# casts. Exits with 77 if Elixir is not installed.
#   cli_elixir_live_test.sh MESH CHAT PLAZA    CHAT: examples/chat; PLAZA: plaza.c
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

run_node c --module "$2" --store "$dir/chat.db" --capability chat --max-message 1048576
run_node d --connect c@127.0.0.1 --wait-for 1 --module "$3" --capability plaza
d=$node
run_node f --connect c@127.0.0.1 --connect d@127.0.0.1 --wait-for 2 --module "$3" --capability plaza

# A hidden node connects to no node by itself.
run 0 elixir --hidden --name e@127.0.0.1 --cookie secret \
    --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/live.exs" "$program" "$d" "$node" "$dir/d.err"
has_line passed
cat "$dir/c.err" "$dir/d.err" >"$dir/err"
has_error 'WARN options in the place of init_arg peer=e@127.0.0.1 module=Room option=key'
has_error 'WARN message to the server mesh dropped peer=e@127.0.0.1 error=MESH_ENOMATCH'
has_error 'WARN cast dropped capability=chat module=Nobody error=MESH_ENOMODULE'
[ "$(grep -c 'server mesh dropped' "$dir/err")" = 1 ] || fail "other messages were dropped"
run 0 "$program" stats --json --node c@127.0.0.1
has '"dropped": ?1,'
