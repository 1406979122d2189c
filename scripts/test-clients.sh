#!/bin/sh
# Tests the gateway with unchanged clients from npm.
#   test-clients.sh            runs all of these
#   test-clients.sh openapi    validates /openapi.json, generates a TypeScript client, checks its types and runs it
# MESH names a program to use instead of building one.
set -eu
cd "$(dirname "$0")/.."
what="${1:-all}"
case "$what" in
all | openapi) ;;
*)
    echo "usage: test-clients.sh [openapi]" >&2
    exit 2
    ;;
esac
command -v npm >/dev/null || scripts/deps.sh browser >&2
scripts/npm.sh clients >&2
[ -n "${MESH:-}" ] || TARGET=mesh scripts/build.sh release >&2
MESH="$(realpath "${MESH:-build/release/mesh}")"
export MESH

openapi() (
    "${CXX:-c++}" -std=c++17 -shared -fPIC -I include -o build/clients/mirror.so tests/system/mirror.cpp
    "${CC:-cc}" -std=c11 -shared -fPIC -I include -o build/clients/beacon.so tests/system/beacon.c
    cp tests/clients/openapi.ts build/clients
    port=$(tests/free_ports.pl 1 $$)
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

case "$what" in all | openapi) openapi ;; esac
