#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that views which differ are shown and converge, also after a registration of an Elixir node has failed. Exits
# with 77 if Elixir is not installed.
#   cli_elixir_views_test.sh MESH MODULE    MODULE: a shared object with the module Echo
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

run_node c --module "$2" --capability game
run_node d --module "$2" --capability game --connect c@127.0.0.1

run 0 elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/views.exs" "$program"
cat "$dir/c.err" "$dir/d.err" >"$dir/err"
has_error 'WARN Elixir Mesh node has not announced its registration peer=e@127.0.0.1 capability=game'
