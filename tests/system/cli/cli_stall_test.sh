#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Tests a node whose commits wait for a lock in PostgreSQL: the log, /health, the metrics and the dashboard report the
# stall, and SIGTERM ends the node, which names what it has not saved.
#   cli_stall_test.sh MESH MODULE    MODULE: the account of examples/bank
# Exits with 77 if PostgreSQL is not installed.
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
module="$2"
http="127.0.0.1:$(free_ports 1)"
start_postgres

sql() { "$postgres_bin/psql" -XAtq "$postgres_url" -c "$1"; }
is_locked() { [ "$(sql "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")" = 1 ]; }
# deposit TIMEOUT_MS
deposit() {
    # shellcheck disable=SC2016 # a key of JSON
    run 0 curl -sS "http://$http/call/accounts/Account/alice" -H 'Content-Type: application/json' \
        -H "Mesh-Timeout-Ms: $1" -d '{"$tuple": [":deposit", 1]}'
}

"$program" run --module "$module" --capability accounts --store "$postgres_url" --http "$http" --drain-ms 500 \
    >"$dir/node.out" 2>"$dir/node.err" &
node=$!
await grep -q 'is ready' "$dir/node.out"
deposit 100000
has_line 1

# The node is idle, so only its probe can notice the outage.
health_has() { curl -sS "http://$http/health" | grep -q "$1"; }
stop_postgres
await health_has '"status":"store_unreachable"'
run_postgres
await health_has '"status":"ok"'

sql 'BEGIN; LOCK mesh_states IN EXCLUSIVE MODE; SELECT pg_sleep(600)' >/dev/null 2>&1 &
await is_locked
deposit 1000
has MESH_ETIMEOUT
await grep -qE 'store writes are stalled.*oldest_unsaved_ms=[0-9]{4}' "$dir/node.err"
run 0 curl -sS -w '%{http_code}' "http://$http/health"
has_line 503
has '"status":"store_stalled"'
has '"failing_since_ms":[1-9].*"oldest_unsaved_ms":[0-9]{4}'
run 0 curl -sS "http://$http/metrics"
has '^mesh_store_oldest_unsaved_seconds ([3-9]|[0-9]{2,})\.'
has '^mesh_store_commit_seconds_count [1-9]'
run 0 curl -sS "http://$http/admin/health"
has '"state":":store_stalled"'
run 0 curl -sS "http://$http/admin/stats"
has '"failing_since_ms":[1-9]'
has '"oldest_unsaved_ms":[0-9]{4}'

kill -TERM "$node"
await grep -q 'stopped without saving' "$dir/node.err"
run 1 wait "$node"
run 0 cat "$dir/node.err"
has 'giving up an unsaved change.*alice'
