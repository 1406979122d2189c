#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests /health, /live and mesh_node_state of a node that gains and loses its majority.
#   cli_health_test.sh MESH MODULE    MODULE: greeter.so
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
use_private_epmd
export HOME="$dir"
http="127.0.0.1:$(free_ports 1)"

# start NAME FLAGS…: sets $node.
start() {
    name="$1"
    shift
    "$program" run --cookie mesh --name "$name@127.0.0.1" --module "$module" --capability hall,shards=16 \
        --majority-of 3 "$@" >"$dir/$name.log" 2>&1 &
    node=$!
}
health_is() { curl -sS -w '%{http_code}' "http://$http/health" | tr -d '\n' | grep -x "$1"; }
call() { curl -sS "http://$http/call/hall/Echo/1" -H 'Content-Type: application/json' -d 7; }
lacks_majority() {
    await health_is '{"status":"no_majority","why":".* 1 of 3 nodes, and a majority is 2"}503'
    record health no_majority
    run 0 call
    has MESH_ENOQUORUM
    run 0 curl -fsS "http://$http/live"
    run 0 curl -fsS "http://$http/metrics"
    has_line 'mesh_node_state{state="no_majority"} 1'
    has_line 'mesh_node_state{state="serving"} 0'
}

start a --http "$http"
lacks_majority
start b --connect a@127.0.0.1
await health_is '{"status":"ok"}200'
run 0 call
has_line 7
kill -KILL "$node"
lacks_majority
