#!/bin/sh
# Tests the gateway with unchanged clients from npm.
#   clients.sh                      runs all of these
#   clients.sh openapi              validates /openapi.json, and generates, checks and runs a TypeScript client
#   clients.sh websocket [WORDS]    tries the corners of RFC 6455 with `ws`, directly and through nginx
#   clients.sh phoenix [WORDS]      uses channels with `phoenix` in Node.js and in Chromium, in the same two ways
#   clients.sh libraries [WORDS]    uses examples/chat with each client of docs/reference/clients.md
#   clients.sh cluster [WORDS]      joins rooms on unusual nodes
#   clients.sh oidc                 logs in with `oidc-provider`, through a rotation of its keys and outages
#   clients.sh manual               runs the JavaScript of docs/live.md
#   clients.sh chat [WORDS]         uses the page and presence of examples/chat; SCREENSHOTS=FOLDER keeps pictures
#   clients.sh agent                uses the page of examples/agent; SCREENSHOTS=FOLDER keeps pictures
#   clients.sh starter [WORDS]      uses the pages of `mesh new` and the tutorial; SCREENSHOTS=FOLDER keeps pictures
#   clients.sh outside [WORDS]      checks examples/billing and docs/outside.md with `standardwebhooks` and `phoenix`
#   clients.sh downloads [WORDS]    asks for more than a socket's queue holds
#   clients.sh slow [WORDS]         repeats the tests of sockets over a link of 2 Mbit/s with 100 ms of delay
# MESH names a program to use instead of building one.
set -eu
cd "$(dirname "$0")/../.."
what="${1:-all}"
case "$what" in
all | openapi | websocket | phoenix | libraries | cluster | oidc | manual | chat | agent | starter) ;;
outside | downloads | slow) ;;
*)
    sed -n 's/^#   clients/usage: clients/p' scripts/test/clients.sh >&2
    exit 2
    ;;
esac
scripts/deps.sh clients >&2
scripts/test/npm.sh clients >&2
[ -n "${MESH:-}" ] || TARGET=mesh scripts/build.sh release >&2
MESH="$(realpath "${MESH:-build/release/mesh}")"
CHROMIUM="$(command -v chromium)"
export MESH CHROMIUM

openapi() (
    "${CXX:-c++}" -std=c++17 -shared -fPIC -I include -o build/clients/mirror.so tests/system/modules/mirror.cpp
    "${CC:-cc}" -std=c11 -shared -fPIC -I include -o build/clients/beacon.so tests/system/modules/beacon.c
    cp tests/system/gateway/clients/openapi.ts build/clients
    port=$(tests/support/free_ports.pl 1 $$)
    cd build/clients
    rm -f openapi.db*
    "$MESH" run --http "127.0.0.1:$port" --module mirror.so --module beacon.so --store openapi.db --capability shop \
        >openapi.log 2>&1 &
    node=$!
    trap 'kill "$node"; wait' EXIT
    curl -fs --retry 30 --retry-delay 1 --retry-all-errors -o openapi.json "http://127.0.0.1:$port/openapi.json"
    node_modules/.bin/validate-api openapi.json
    node_modules/.bin/openapi-typescript openapi.json -o schema.d.ts
    node_modules/.bin/tsc --strict --target es2022 --module nodenext --types node openapi.ts
    node openapi.js "http://127.0.0.1:$port"
)

prepare_live() {
    scripts/test/nginx.sh >&2
    "${CC:-cc}" -std=c11 -shared -fPIC -I include -o build/clients/probe.so tests/system/gateway/clients/probe.c
    PATH="$PATH:/usr/sbin:$PWD/build/tools/usr/sbin"
}

# live PROGRAM [WORDS]: runs a program of tests/system/gateway/clients/ that needs the module Probe and nginx.
live() (
    prepare_live
    node "tests/system/gateway/clients/$1.mjs" "${2:-}"
)

agent() {
    "${CXX:-c++}" -std=c++17 -shared -fPIC -I include -o build/clients/agent.so examples/agent/agent.cpp
    node tests/system/gateway/clients/agent.mjs
}

# These tests mostly wait for the link, so they run side by side.
slow() {
    prepare_live
    jobs="" status=0
    for job in downloads:1/1 websocket:1/3 websocket:2/3 websocket:3/3 phoenix:1/3 phoenix:2/3 phoenix:3/3 \
        libraries:1/1 cluster:1/1 manual:1/1; do
        SLOW_LINK=1 PART="${job#*:}" node "tests/system/gateway/clients/${job%:*}.mjs" "$1" &
        jobs="$jobs $!"
    done
    for job in $jobs; do wait "$job" || status=1; done
    return "$status"
}

case "$what" in
all | libraries | chat | slow)
    "${CXX:-c++}" -std=c++17 -shared -fPIC -I include -o build/clients/chat.so examples/chat/chat.cpp
    ;;
esac

case "$what" in all | openapi) openapi ;; esac
case "$what" in all | websocket) live websocket "${2:-}" ;; esac
case "$what" in all | phoenix) live phoenix "${2:-}" ;; esac
case "$what" in all | libraries) live libraries "${2:-}" ;; esac
case "$what" in all | cluster) live cluster "${2:-}" ;; esac
case "$what" in all | oidc) live oidc ;; esac
case "$what" in all | manual) node tests/system/gateway/clients/manual.mjs ;; esac
case "$what" in all | chat) node tests/system/gateway/clients/chat.mjs "${2:-}" ;; esac
case "$what" in all | chat) node tests/system/gateway/clients/presence.mjs ;; esac
case "$what" in all | agent) agent ;; esac
case "$what" in all | starter) node tests/system/gateway/clients/starter.mjs "${2:-}" ;; esac
case "$what" in all | outside) node tests/system/gateway/clients/outside.mjs "${2:-}" ;; esac
case "$what" in all | downloads) live downloads "${2:-}" ;; esac
case "$what" in all | slow) slow "${2:-}" ;; esac
