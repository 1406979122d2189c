#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh run with Elixir nodes that have a non-default `config :mesh`. The C node adopts their shard count, or rejects
# an incompatible capability and logs the setting to change. Exits with 77 if Elixir is not installed.
#   cli_elixir_test.sh MESH MODULE    MODULE: a shared object with the module Echo
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

for name in 'Shop PubSub' "$(printf 'A%0300d' 0)"; do
    run 2 "$program" run --name c@127.0.0.1 --pubsub "$name"
    has_error 'pubsub: expected a name such as Shop.PubSub'
done

run_node c --module "$module" --pubsub Shop.PubSub \
    --capability alike,shards=1001 --capability usual --capability native

run 0 elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/settings.exs"
cp "$dir/c.err" "$dir/err"
has_error 'settings differ.*capability=usual .*set shards to 1001'
has_error 'settings differ.*capability=alike .*remove hash_strategy'
