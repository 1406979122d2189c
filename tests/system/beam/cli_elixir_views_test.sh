#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that views which differ are shown and converge, also after a registration of an Elixir node has failed. Exits
# with 77 if Elixir is not installed.
#   cli_elixir_views_test.sh MESH MODULE    MODULE: a shared object with the module Echo
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

ERL_EPMD_PORT=$("$(dirname "$0")/../../support/free_ports.pl" 1 $$)
ERL_EPMD_ADDRESS=127.0.0.1
MESH_COOKIE=secret
export ERL_EPMD_PORT ERL_EPMD_ADDRESS MESH_COOKIE
"$program" epmd >"$dir/epmd.log" 2>&1 &
await test -s "$dir/epmd.log"

"$program" run --name c@127.0.0.1 --module "$2" --capability game >"$dir/c.out" 2>"$dir/c.err" &
await grep -q 'is ready' "$dir/c.out"
"$program" run --name d@127.0.0.1 --module "$2" --capability game --connect c@127.0.0.1 >"$dir/d.out" 2>"$dir/d.err" &
await grep -q 'is ready' "$dir/d.out"

run 0 elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/views.exs" "$program"
cat "$dir/c.err" "$dir/d.err" >"$dir/err"
has_error 'WARN Elixir Mesh node has not announced its registration peer=e@127.0.0.1 capability=game'
