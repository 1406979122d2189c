#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests calls from Elixir to typed modules, with a key, a timeout and a trace, and with payloads that nest too deeply.
# Exits with 77 if Elixir is not installed.
#   cli_elixir_typed_test.sh MESH SHELF CHECKOUT MIRROR BAG DEPOT
# SHELF: shelf.c; CHECKOUT: the C++ modules of examples/checkout; MIRROR: mirror.cpp; BAG: bag.cpp; DEPOT: depot.c
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

run_node c --module "$2" --module "$3" --module "$4" --module "$5" --module "$6" \
    --store "$dir/shop.db" --capability shop

# A node without the capability, which forwards requests.
run_node d --connect c@127.0.0.1 --wait-for 1

run 0 "$program" call shop Mirror keyed '{:add, %{qty: 2, price: 1.5, sku: "tea"}}' --key order --node c@127.0.0.1

run 0 elixir --name e@127.0.0.1 --cookie secret --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    "$(dirname "$0")/elixir/typed.exs"
has_line passed
