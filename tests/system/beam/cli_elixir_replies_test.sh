#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests what typed callers in C and C++ make of the replies of a GenServer. Exits with 77 if Elixir is not installed.
#   cli_elixir_replies_test.sh MESH INQUIRERS    a shared object of inquirer.c and inquirer.cpp
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

run_node c --module "$2" --capability inquiries

run 0 elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/replies.exs" "$(dirname "$0")/../../support/vectors/replies.txt"
has_line passed
