#!/bin/sh
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh and postgres.sh set the variables; Perl has its own
# Tests --wait-for-store: which failures a starting node waits out, and what it tells its supervisors meanwhile.
#   cli_store_wait_test.sh MESH MODULE    MODULE: the account of examples/bank
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
module="$2"
http="127.0.0.1:$(free_ports 1)"
export HOME="$dir"
start_postgres

sql() { "$postgres_bin/psql" -XAtq "$postgres_url" -c "$1"; }
get() { curl -s --noproxy '*' -m 60 -w ' %{http_code}' "http://$http$1" | tr -d '\n'; }
answers() { get "$1" | grep -qE "$2"; }
start() {
    "$program" run --wait-for-store --http "$http" --module "$module" --capability accounts --store "$1" \
        >"$dir/node" 2>"$dir/err" &
    node=$!
}
stop() {
    kill "$node"
    wait "$node" || fail "exit code $? after SIGTERM"
    has_error ' INFO node stopped after_ms=[0-9]+ exit_code=0$'
}
waits_with() { await answers /health "\"store_unreachable\".*$1.* 503"; }
# exits_with ADDRESS REASON
exits_with() {
    run 1 timeout 60 "$program" run --wait-for-store --store "$1"
    has_error "$2"
    ! grep -qE 'waiting|LOCATION|hunter2' "$dir/err" || fail "more than the reason"
}

sql "CREATE ROLE guest LOGIN PASSWORD 'right'; CREATE ROLE crowd LOGIN CONNECTION LIMIT 0"
sql "REVOKE CREATE ON SCHEMA public FROM PUBLIC"
printf 'local all guest md5\nlocal all all trust\n' >"$postgres_base/data/pg_hba.conf"
stop_postgres
run 1 "$program" run --store "$postgres_url"

# One node waits through a stopped server, one that accepts no connections yet, and its promotion.
perl -MIO::Socket::UNIX -e '$| = 1; $s = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => shift) or die;
    print "$m\n" while defined $s->recv($m, 4096)' "$dir/notify" >"$dir/systemd" &
await test -S "$dir/notify"
export NOTIFY_SOCKET="$dir/notify"
start "$postgres_url"
unset NOTIFY_SOCKET
began=$(date +%s)
waits_with 'Is the server running'
answers /live ' 200$' || fail "the node is not alive"
for path in / /metrics /stats /openapi.json /admin/nodes /call/accounts/Account/a; do
    answers $path 'HTTP_STARTING.* 503$' || fail "$path: $(get $path)"
done
await grep -q '^EXTEND_TIMEOUT_USEC=[1-9]' "$dir/systemd"
await grep -q '^STATUS=waiting for the store: PostgreSQL' "$dir/systemd"
run 1 timeout 60 "$program" run --wait-for-store --http "$http" --store "$postgres_url"
has_error 'cannot listen'
stop
start "$postgres_url"
waits_with 'Is the server running'
as_postgres touch "$postgres_base/data/standby.signal"
echo 'hot_standby=off' >>"$postgres_base/data/postgresql.conf"
run_postgres
waits_with 'the database system is'
! answers /health createdb || fail "a wrong remedy"
as_postgres "$postgres_bin/pg_ctl" -D "$postgres_base/data" -s promote
await answers /health ' 200$'
lines=$(grep -c 'waiting for the store' "$dir/err")
[ "$lines" -le $((1 + ($(date +%s) - began) / 29)) ] || fail "too many log lines"
stop

# The resolver rejects a name with an empty label without sending a query.
for outage in 'user=crowd too many' 'options=-cdefault_transaction_read_only%3Don read-only' 'host=a..b translate'; do
    start "$postgres_url&${outage%% *}"
    waits_with "${outage#* }"
    stop
done

# A signal also ends an attempt that waits for a silent server.
perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(Listen => 5, Local => shift) or die; sleep 900' \
    "$dir/.s.PGSQL.5432" &
await test -S "$dir/.s.PGSQL.5432"
start "host=$dir port=5432 connect_timeout=600"
await answers /live ' 200$'
stop
: >"$dir/err"
"$program" run --store "host=$dir port=5432 connect_timeout=100" 2>"$dir/err" &
node=$!
await grep -q 'node starting' "$dir/err"
stop

exits_with "$postgres_url&user=guest&password=hunter2" 'password authentication failed'
exits_with "$postgres_url&user=guest&password=hunter2&host=$dir/none,$postgres_base" 'password authentication failed'
exits_with "$postgres_url&user=guest" 'no password supplied'
exits_with "$postgres_url&user=guest&password=right" 'permission denied'
exits_with "$postgres_url&user=nobody" 'does not exist'
exits_with "$postgres_url&dbname=none" createdb
exits_with "$postgres_url&sslmode=perhaps" sslmode
exits_with "$postgres_url&target_session_attrs=read-only-ish" target_session_attrs
exits_with "$postgres_url&connect_timeout=soon" connect_timeout
exits_with "$dir/none/bank.db" bank.db
