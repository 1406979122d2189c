#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program, dir and node
# Tests that a node whose store makes a module durable leaves a capability to an Elixir node that has it too, and names
# the setting with which they share it. GenServer.stop needs a setting too.
# Exits with 77 if Elixir is not installed.
#   cli_elixir_default_test.sh MESH UNSET IN_MEMORY    builds of a module without a setting, and with .durable = false
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

# meet MODULE NODES: both nodes must come to list that many nodes for the capability.
meet() {
    run_node c --module "$1" --store "$dir/scores.db" --capability scores
    run 0 "$program" call scores Score ada '{:add, 1}' --node c@127.0.0.1
    run 0 elixir --name e@127.0.0.1 --cookie secret \
        --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
        "$(dirname "$0")/elixir/default.exs" "$program" "$2"
}
has_score() { [ "$("$program" call scores Score ada '{:add, 0}' --node c@127.0.0.1 2>&1)" = "$1" ]; }

meet "$2" 1
has_line 'stop: failed'
has '^scores .*nodes disagree'
cp "$dir/c.err" "$dir/err"
has_error 'ERROR.*capability=scores .*this node serves none of it.*set \.durable = false'
await has_score 1 # the Elixir node has gone
kill "$node"
wait "$node"

meet "$3" 2
has_line 'stop: ok'
has '^scores .*ok'
