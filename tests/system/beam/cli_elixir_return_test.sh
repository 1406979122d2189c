#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program, dir and node
# Tests that a process which returns from an Elixir node starts with init, and that the others keep their states. Each
# C node has a capability of its name: `memory` has no store, `stored` has one, and `absent` is stopped while the
# Elixir node takes over. Exits with 77 if Elixir is not installed.
#   cli_elixir_return_test.sh MESH MODULE    MODULE: a score with .durable = false
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"
module="$2"

export MESH_COOKIE=secret
start_epmd

serve() {
    capability="$1"
    shift
    run_node "$capability" --module "$module" --capability "$capability,shards=16" "$@"
}

serve memory
serve stored --store "$dir/stored.db"
serve absent --store "$dir/absent.db"
for id in 1 2 3 4 5 6 7 8; do
    run 0 "$program" call absent Score "$id" '{:add, 100}' --node absent@127.0.0.1
done
kill "$node"
wait "$node"

elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/return.exs" >"$dir/e.out" 2>&1 &
elixir=$!
await grep -q 'registered\|^\*\*' "$dir/e.out"
serve absent --store "$dir/absent.db" --connect e@127.0.0.1
wait "$elixir" || fail "the Elixir node says: $(cat "$dir/e.out")"
