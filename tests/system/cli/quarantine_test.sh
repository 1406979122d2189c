#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that a real segfault quarantines its id across restarts with a file store, for that build of the module only.
#   quarantine_test.sh MESH FRAGILE MENDED    the two builds of fragile.c
. "$(dirname "$0")/../../support/lib.sh"
fragile="$2"
mended="$3"

use_private_epmd
http="127.0.0.1:$(free_ports 1)"
ASAN_OPTIONS="${ASAN_OPTIONS:-}:handle_segv=0"
TSAN_OPTIONS="${TSAN_OPTIONS:-}:handle_segv=0"
export HOME="$dir" ASAN_OPTIONS TSAN_OPTIONS
# shellcheck disable=SC3045 # dash has it
ulimit -c 0

start() {
    : >"$dir/out"
    "$program" run --cookie mesh --name a@127.0.0.1 --listen 127.0.0.1 --module "$1" --capability c --http "$http" \
        --store "$dir/c.db" --quarantine-ms 3600000 >"$dir/out" 2>"$dir/err" &
    pid=$!
    await grep -q 'is ready' "$dir/out"
}
stop() {
    kill "$pid"
    wait "$pid" || fail "the node did not stop cleanly"
}
# expect ID MESSAGE PATTERN: the status and the body of the response match.
expect() {
    response=$(curl -sS --max-time 100 -H 'Content-Type: application/json' -d "$2" -o "$dir/body" -w '%{http_code}' \
        "http://$http/call/c/Fragile/$1") || true
    response="$response $(cat "$dir/body")"
    echo "$response" | grep -qE -e "$3" || fail "$2 to $1: $response"
}
refused='^429 \{"error":"MESH_EBACKOFF",.*"reason":":SIGSEGV"\}$'

start "$fragile"
expect bad 5 '^200 5$'
curl -s --max-time 100 -H 'Content-Type: application/json' -d '"fault"' "http://$http/call/c/Fragile/bad" >/dev/null || true
code=0
wait "$pid" || code=$?
[ "$code" = 139 ] || fail "the node ended with $code instead of SIGSEGV"
has_error 'ERROR id quarantined capability="c" module="Fragile" id="bad" signal=SIGSEGV signals=1 '

start "$fragile"
has_error 'WARN learned of a quarantined id .* id="bad" .* from=store$'
expect bad '"fault"' "$refused"
expect good 1 '^200 1$'
[ "$("$program" ids c --cookie mesh | grep -c Fragile)" = 2 ] || fail "mesh ids does not list exactly the two ids"
stop

start "$mended"
expect bad '"fault"' '^200 5$'
stop

start "$fragile"
expect bad 1 "$refused"
stop
