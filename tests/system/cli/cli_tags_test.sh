#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Tests `mesh ids --tag`, GET /find, `mesh tables` and `mesh activate`. All ask the node a, and only the node b has the
# capability.
#   cli_tags_test.sh MESH MAILER ACCOUNT file|postgres    MAILER: mailer.c; ACCOUNT: that of examples/bank
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
mailer="$2" account="$3" engine="$4"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh MAILER_TAGS="$dir/tags"
http="127.0.0.1:$(free_ports 1)" store="$dir/b.db"
if [ "$engine" = postgres ]; then
    start_postgres
    store="$postgres_url"
fi

# start NAME FLAGS…: sets $pid.
start() {
    name="$1"
    shift
    : >"$dir/$name.out"
    "$program" run --name "$name@127.0.0.1" --listen 127.0.0.1 --connect a@127.0.0.1 "$@" \
        >"$dir/$name.out" 2>>"$dir/$name.err" &
    pid=$!
    await grep -q 'is ready' "$dir/$name.out"
}
start_b() { start b --module "$mailer" --module "$account" --capability mail --store "$store" --wait-for 1; }
kill_b() {
    kill -9 "$pid"
    wait "$pid" 2>/dev/null || true
}
online() { "$program" "$@" --node a@127.0.0.1 --timeout-ms 60000; }
offline() { "$program" "$@" --store "$store" --timeout-ms 60000; }
# tag ID NAME VALUE: the id may be a range of curl; the value is JSON.
tag() {
    run 0 curl -fsS -H 'Authorization: Bearer full' -H 'Mesh-Timeout-Ms: 60000' -H 'Content-Type: application/json' \
        "http://$http/call/mail/Mailer/$1" -d "{\"\$tuple\": [\":tag\", \"$2\", $3]}"
}
# lists IDS COMMAND…
lists() {
    expected="$1"
    shift
    run 0 "$@"
    [ "$(awk 'NR > 1 { printf "%s%s", gap, $2; gap = " " }' "$dir/out")" = "$expected" ] || fail "not '$expected': $*"
}
# get STATUS PATH CURL-FLAGS…
get() {
    status="$1" path="$2"
    shift 2
    [ "$(curl -sg -o "$dir/out" -w '%{http_code}' -H "Authorization: Bearer ${token:-read}" -H 'Mesh-Timeout-Ms: 60000' \
        "$@" "http://$http/find/$path")" = "$status" ] || fail "not $status: $path"
}

# ---- Flags ----
for flags in '--from 1' '--tag =x' '--tag level<5' '--tag t={1,' '--tag t --limit 0' '--tag t --from 9 --to 1' \
    '--tag t --from 1 --to 9 --reverse'; do
    # shellcheck disable=SC2086 # several words
    run 2 online ids mail $flags
done
run 2 online activate mail Mailer --rate 0

(umask 077 && echo full >"$dir/token" && echo read >"$dir/read-token")
start a --http "$http" --http-token-file "$dir/token" --http-read-token-file "$dir/read-token"
start_b
await online call mail Account other '{:deposit, 1}'
tag 'on[1-3]' status '"on"'
tag 'a%20b' status '"off line"'
tag '%FF' odd '"::x"'
tag low level -5
tag mid level 7
tag high level 300
tag text level '"7"'

# ---- mesh ids ----
run 0 online ids mail --tag 'status=off line'
has_line 'MODULE  ID   VALUE'
has_line 'Mailer  a b  "off line"'
lists 'low mid high text' online ids mail --tag level
lists 'mid' online ids mail --tag level=7 --module Mailer
lists 'text' online ids mail --tag 'level="7"'
lists 'low mid' online ids mail --tag level --from -5 --to 300
lists 'high mid' online ids mail --tag level --from 301 --reverse --limit 2
lists 'on2' online ids mail on2 --tag status --value-prefix o
lists '' online ids mail --tag unknown
run 0 online ids mail --tag level --to 0 --json
has_line '[{"module": "Mailer", "id": "low", "value": -5}]'
run 1 online ids nowhere --tag level
has_error MESH_ENOCAPABILITY

# ---- HTTP ----
get 200 'mail/Mailer/status?equal=off+line'
has_line '{"matches":[{"id":"a b","value":"off line"}],"next":null}'
get 200 'mail/Mailer/odd'
# shellcheck disable=SC2016 # JSON
has_line '{"matches":[{"id":{"$base64":"/w=="},"value":"::x"}],"next":null}'
get 200 'mail/Mailer/level?from=301&to=-5&reverse=true&limit=2'
has '^\{"matches":\[\{"id":"high","value":300\},\{"id":"mid","value":7\}\],"next":"'
cursor=$(sed 's/.*"next":"\(.*\)".*/\1/' "$dir/out")
get 200 "mail/Mailer/level?from=301&to=-5&reverse=true&limit=2&cursor=$cursor"
has_line '{"matches":[{"id":"low","value":-5}],"next":null}'
get 200 'mail/Mailer/level?equal=%227%22'
has '"id":"text"'
for query in equals=7 equal equal=1\&equal=2 equal=%zz 'equal={1,' limit=1001 reverse=1 cursor=x from=9\&to=1 \
    "equal=1&cursor=$cursor"; do
    get 400 "mail/Mailer/level?$query"
    has MESH_EINVAL
done
get 400 mail/Mailer/
has MESH_EBADNAME
get 404 mail/Nothing/level
has MESH_ENOMODULE
get 405 mail/Mailer/level -X POST
token=wrong get 401 mail/Mailer/level
token=full get 200 mail/Mailer/level

# ---- Mixed types and units ----
tag low idle "{\"\$tuple\": [5, \":second\"]}"
tag mid idle 3600000.5
tag high idle "{\"\$tuple\": [2, \":hour\"]}"
lists 'low mid' online ids mail --tag idle --from '{4.5, :second}' --to '{2, :hour}'
lists 'mid' online ids mail --tag level=7.0
has_error 'another kind.*mesh activate'
get 200 'mail/Mailer/idle?from={1,:hour}&to=7200000'
has_line '{"matches":[{"id":"mid","value":3600000.5}],"next":null}'
get 200 'mail/Mailer/idle?from=1h'
has '^\{"matches":\[\],"next":null,"warning":"a tag has values of another kind.*\{1, :hour\}'
tag low delay 7200000
get 200 'mail/Mailer/delay?from=0&to=1h'
has '"id":"low".*"warning":'
for seconds in 5 60 7200; do
    run 0 online call mail Mailer low "{:put, \"waits\", {$seconds, :second}, 0}"
done
run 0 online show mail Mailer low --table waits --from '{1, :hour}' --limit 1
has '^\{7200, :second\}'
run 0 online show mail Mailer low --table waits --from 60000.0 --limit 1 --reverse
has '^\{60, :second\}'

# ---- mesh tables ----
has_waits() { "$@" | grep -Eq '^[0-9a-f]{16} +mail +Mailer +low +waits +3 +[1-9][0-9]+ +yes$'; }
await has_waits online tables
run 0 online tables --json
has '"capability": "mail", "module": "Mailer", "id": "low", "table": "waits", "rows": 3, "bytes": [0-9]+, "growing": true'
run 0 curl -fsS -H 'Authorization: Bearer read' "http://$http/admin/largest_tables"
has '"table":"waits"'

# ---- A tag that the saved processes lack: restore sets it, and fails for a process that has counted a reminder ----
tag 'many[1-260]' batch 1 # more than a page of the listing
run 0 online call mail Mailer on1 '{:remind, "r", :once}'
counted() { [ "$(online call mail Mailer on1 :count)" = 1 ]; }
await counted
kill_b
has_waits offline tables || fail "mesh tables --store lacks the table"
lists 'low mid' offline ids mail --tag level --to 8
lists 'mid high' offline ids mail --tag idle --from '{60, :minute}'
touch "$MAILER_TAGS"
start_b
await online ids mail --tag level
lists '' online ids mail --tag restored
run 1 online activate mail Nothing
has_error 'no node has this capability and module'
run 0 online activate mail Mailer --after on3 --rate 100000 --json
has '^\{"activated": 2, "running": [0-9]+, "failed": 0\}$'
run 1 online activate mail Mailer --rate 100000
has_error '^mesh activate: on1: MESH_EINIT'
has '^processes activated: 268; left running: [0-9]+; failed: 1$'
kill_b
run 0 offline ids mail --tag restored=yes
[ "$(sed 1d "$dir/out" | wc -l)" = 268 ] || fail "the tags of restore are not saved"

# ---- A role that may only read, and then not even that ----
[ "$engine" = postgres ] || exit 0
sql() { run 0 "$postgres_bin/psql" -X -q "$postgres_url" -c "$1"; }
sql 'CREATE ROLE reader LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader'
store="$postgres_url&user=reader"
lists 'low mid' offline ids mail --tag level --to 8
run 0 offline show mail Mailer low --table log
sql 'REVOKE ALL ON mesh_table_rows FROM reader'
run 1 offline show mail Mailer low --table log
has_error 'this role cannot use tables and tags'
