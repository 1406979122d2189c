#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Runs the client module of docs/elixir.md through clean stops of the node that it uses.
# Exits with 77 if Elixir is not installed.
#   cli_elixir_client_test.sh MESH TALLY    TALLY: tally.c
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

start() { run_node "$@" --drain-ms 100000; }
start holder --module "$2" --capability app
holder=$node
start relay --connect holder@127.0.0.1 --wait-for 1
relay=$node
start last --module "$2" --capability app --connect holder@127.0.0.1 --wait-for 2

sed -n '/^defmodule MyApp.Actors/,/^end/p' "$(dirname "$0")/../../../docs/elixir.md" >"$dir/actors.ex"
run 0 elixir --hidden --name e@127.0.0.1 --cookie secret \
    --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} +sbwt none' \
    -r "$dir/actors.ex" "$(dirname "$0")/elixir/client.exs" "$holder" "$relay"
has_line passed
for pid in "$holder" "$relay"; do
    wait "$pid" || fail "a node ended with $?"
done
