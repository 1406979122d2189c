#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that an Elixir node gets no share of a capability with saved durable processes, but does get its share of
# another capability of the same C node, and that the commands show it. Exits with 77 if Elixir is not installed.
#   cli_elixir_durable_test.sh MESH ACCOUNT ECHO    plain_account.c; a shared object with the module Echo
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

start() {
    "$program" run --name c@127.0.0.1 --module "$1" --module "$2" --store "$dir/bank.db" \
        --capability saved --capability fresh --capability chat >"$dir/$3.out" 2>"$dir/$3.err" &
    node=$!
    await grep -q 'is ready' "$dir/$3.out"
}
start "$2" "$3" first
for id in 1 2 3 4 5 6; do
    run 0 "$program" call saved Account "$id" '{:deposit, 100}' --node c@127.0.0.1
done
kill "$node"
wait "$node"
start "$2" "$3" c

run 0 elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/durable.exs" "$program"
has '^saved .*nodes disagree'
has '^fresh .*nodes disagree'
has '^chat .*ok'
has '^e@127\.0\.0\.1 +beam +connected .* chat fresh saved$' # also those of which it gets no share
has '"node": "e@127\.0\.0\.1", "kind": "beam", .*"capabilities": \["chat", "fresh", "saved"\]'
has '^e@127\.0\.0\.1 +1 +2048 +50\.0' # mesh ring
has '^e@127\.0\.0\.1 +connected '      # mesh top
cp "$dir/c.err" "$dir/err"
has_error 'ERROR.*peer=e@127.0.0.1 capability=saved .*it has durable processes'
has_error 'ERROR.*peer=e@127.0.0.1 capability=fresh .*it has durable processes'
