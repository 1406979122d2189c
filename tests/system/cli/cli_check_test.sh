#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Tests `mesh check`.
#   cli_check_test.sh MESH TILL-1 TILL-2 METER-1 METER-2 PURSE PURSE-SWAPPED file|postgres
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
till_1="$2" till_2="$3" meter_1="$4" meter_2="$5" purse="$6" swapped="$7" engine="$8" store="$dir/store/a.db"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh
mkdir "$dir/store" "$dir/tmp"
if [ "$engine" = postgres ]; then
    start_postgres
    store="$postgres_url"
fi

check() { TMPDIR="$dir/tmp" "$program" check "$@"; }
online() { "$program" "$@" --node a@127.0.0.1 --timeout-ms 60000; }
accept() { online check "$till_2" --store "$store" --accept "$@"; }
lacks() { ! grep -qE -e "$1" "$dir/out" || fail "unexpected '$1'"; }
has_dead_letter() { online letters shop Meter | grep -q ^dead; }
# start NAME STORE
start() {
    "$program" run --name "$1@127.0.0.1" --listen 127.0.0.1 --module "$till_1" --module "$meter_1" --capability shop \
        --store "$2" >"$dir/$1.out" 2>&1 &
    await grep -q 'is ready' "$dir/$1.out"
}

# ---- A store in use ----
run 1 check "$till_1" --store "$store"
has_error 'is not a store'
[ -z "$(ls "$dir/store")" ] || fail "a store was created"
start a "$store"
node=$!
run 0 check "$till_2" --store "$store"
has_line "The store has no data of these modules."
run 0 online call shop Till ann :fill
run 0 online call shop Till bob :fill
for reading in a=1 b=-1 c=13 d=2; do
    run 0 "$program" call --node a@127.0.0.1 --timeout-ms 60000 -- shop Meter "${reading%=*}" "${reading#*=}"
done
run 0 online call shop Meter a :plan
await has_dead_letter

run 0 check "$till_1" --store "$store" --module Till
for path in state tables.sales tables.seals methods.ring methods.forward; do has_line "Till $path: 2 decoded"; done
has '^unchecked: Till tables.seals.value: the code of seal'
lacks '^unchecked: Till (state|methods|tables.(sales|notes|drafts))|mesh check --store'
run 3 check "$till_2" --store "$store"
has '^misreads: Till tables.sales.key'
has '^orphans data: Till tables.drafts'
has '^orphans data: Till state: 2 saved values.*the field "nickname"'
has '^orphans data: Meter state: 4 saved values.*\["a", "b", "c"\]: the module is gone'
for path in tables.notes tables.seals methods.ring methods.forward; do
    has "^unreadable: Till $path: 2 saved.*\"ann\", \"bob\""
done
has '^unreadable: Till tables.labels: 2 .*after the next save, field text: .*holds'
lacks 'unsaved|the field "euros"|does not return|--accept'
run 3 check "$meter_2" --store "$store" --module Meter
has_line 'Meter state: 1 decoded'
has_line 'Meter methods.inspect: 1 decoded'
has '^unreadable: Meter methods.bill.*cents: it was int64_t'
has '^unreadable: Meter methods.bill: 1 .*"a".*out of range: 300$'
has '^orphans data: Meter state: .*the field "tariff"'
has '^unreadable: Meter state: 1 .*"b".*kwh'
has '^unreadable: Meter state: 1 .*"c".*crashes.*Segmentation fault'
has '^unchecked: Meter state: 1 .*"d".*not tried'
run 0 check "$meter_1" --store "$store" --module Meter --json
has '^\{"ok": true, "differences": \[\], "data": \[\{"verdict": "safe", "module": "Meter", "path": "state", "count": 4,'

# A difference of types can be ignored, but not a saved value that fails.
run 3 check "$till_2" --store "$store" --strict --ignore tables.drafts --ignore state
has '^orphans data: Till state.euros: '
has '^ignored: orphans data: Till tables.drafts: '
has '^orphans data: Till state: 2 saved values'

# ---- Accepting ----
run 1 accept tables.sales.key
has_error 'tables.sales still has data'
run 1 accept tables.drafts
run 1 online check "$till_1" --store "$store" --accept tables.seals # its codec may be converting older values
has_error 'tables.seals still has data'
run 1 accept state
has_error 'several modules'
run 0 online call shop Till ann :empty
run 0 online call shop Till bob :empty
run 3 check "$till_2" --store "$store"
has '^misreads: Till tables.sales.key.*allows .--accept tables.sales.$'
run 1 accept tables.sales --accept tables.sales.kye
has_error 'no record matches tables.sales.kye'
run 3 accept tables.sales.key
has_line 'accepted: Till tables.sales'
lacks misreads
run 3 check "$till_1" --store "$store" --module Till
has '^misreads: Till tables.sales.key'
[ "$engine" = file ] || exit 0

start b "$dir/b.db"
run 1 check "$till_1" --store "$store" --accept tables.sales --node b@127.0.0.1 --timeout-ms 60000
has_error 'another store'

# ---- A backup, and a store that needs recovery ----
run 0 online backup "$dir/store/backup.db"
kill -9 "$node"
wait "$node" 2>/dev/null || true
before=$(cksum "$dir"/store/*)
for each in "$store" "$dir/store/backup.db"; do
    run 0 check "$meter_1" --store "$each" --module Meter
    has_line 'Meter state: 4 decoded'
done
[ "$(cksum "$dir"/store/*)" = "$before" ] || fail "the files have changed"
[ -z "$(ls "$dir/tmp")" ] || fail "a copy remains"
run 3 check "$till_2" --store "$store" --accept tables.drafts --force
run 3 check "$till_2" --store "$store"
lacks '^misreads|^orphans data: Till tables.drafts'

# ---- A store without records, with more tables than the report names ----
{
    printf '%s\n' '{"kind":"state","capability":"shop","module":"Till","id":"\u0000\u0001","state":{"coins":5}}'
    echo '{"kind":"state","capability":"shop","module":"Till","id":"eve","state":{"euros":1,"coins":5}}'
    seq -f '{"kind":"table_row","capability":"shop","module":"Till","id":"eve","table":"day%g","key":1,"value":1}' 1030
} >"$dir/old.jsonl"
run 0 "$program" import "$dir/old.jsonl" --edited --store "$dir/old.db"
run 3 check "$till_2" --store "$dir/old.db"
has '^orphans data: Till state: 2 .*<<0, 1>>, "eve".*the field "coins"'
has '^unchecked: Till state: the store has no record'
has '^orphans data: Till tables.day1: .*MESH_DROPPED_TABLES'
has '^orphans data: \* \*: 8 saved values'

# ---- A cron reminder that was written by hand ----
of='"capability":"shop","module":"Meter","id":"e"'
{
    echo "{\"kind\":\"state\",$of,\"state\":{}}"
    printf '{"kind":"cron_reminder",%s,"name":"r","at_ms":1000,"schedule":%s,"message":{"%s":[":bill",{"cents":300}]}}\n' \
        "$of" '{"cron":"0 9 1 * *","zone":"Europe/Berlin"}' "\$tuple"
} >"$dir/cron.jsonl"
run 0 "$program" import "$dir/cron.jsonl" --edited --store "$dir/cron.db"
run 3 check "$meter_2" --store "$dir/cron.db"
has '^unreadable: Meter methods.bill: 1 .*"e".*out of range: 300;'
lacks 'methods.nil'
run 0 "$program" show shop Meter e --store "$dir/cron.db"
has ' r 1970-01-01T00:00:01Z cron "0 9 1 \* \*" in Europe/Berlin '
lacks anchor

# ---- The messages of a fetch, and of its dead letter ----
tuple="\"\$tuple\""
bill="{$tuple:[\":bill\",{\"cents\":300}]}"
fetch='"kind":"fetch","name":"f","key":"0123456789abcdef","method":"GET","url":"/","headers":[],"stream":1'
fetch="$fetch"',"max_attempts":1,"retry_ms":1,"timeout_ms":1,"silence_ms":1,"max_body":1'
for record in "$fetch,\"message\":$bill" "$fetch,\"start_message\":$bill" "$fetch,\"attempt_message\":$bill" \
    '"kind":"dead_letter","name":"d1","attempt_key":"0123456789abcdef","message":'"{$tuple:[\":fetched\",\"f\",{},$bill]}"; do
    printf '{"kind":"state",%s,"state":{}}\n{%s,%s}\n' "$of" "$of" "$record" >"$dir/fetch.jsonl"
    run 0 "$program" import "$dir/fetch.jsonl" --edited --overwrite --store "$dir/fetch.db"
    run 3 check "$meter_2" --store "$dir/fetch.db"
    has '^unreadable: Meter methods.bill: 1 .*"e".*out of range: 300;'
    lacks 'methods.nil'
done

# ---- Builds alone ----
run 0 check "$till_1" "$till_1"
run 3 check "$till_2" "$till_1"
has '^misreads: Till tables.sales.key'
has '^unreadable: Till methods.unsaved'
run 3 check "$till_1" "$meter_1"
has '^orphans data: Meter state: the module is gone'
run 0 check "$purse"
has '^advice: Purse state.last.1: .*MESH_SAVED_AS'
run 3 check "$swapped" "$purse"
has '^misreads: Purse state.last'
lacks '^advice'
run 0 check "$till_2"
has '^unchecked: Till state.*upgrade_fields'
run 0 check "$meter_1"
has '^unchecked: Meter tables'
has 'no problem, but does not cover'
run 1 check "$till_1" "$dir/old.jsonl"
run 1 check "$till_1" --module Meter
run 2 check "$till_1" "$till_2" --store "$store"
run 2 check "$till_1" --accept state
run 2 check "$till_1" --node a@127.0.0.1
echo 'capabilities: [shop]' >"$dir/node.yml"
run 0 check "$till_1" --config "$dir/node.yml"
has_error 'names no store'
echo "store: $dir/absent.db" >>"$dir/node.yml"
run 1 check "$till_1" --config "$dir/node.yml"
has_error 'absent\.db'
(export MESH_CONFIG="$dir/node.yml" && run 1 check "$till_1") || exit 1
has_error 'absent\.db'

# ---- Differences behind a conversion, and ignored ones ----
set -- "$till_2" "$till_1" --ignore tables.sales.key --ignore tables.notes.value --ignore 'Till tables.drafts' \
    --ignore 'methods.ring[0]' --ignore 'methods.forward[0]' --ignore 'methods.unsaved[0]'
run 0 check "$@"
has '^unchecked: Till state.keeper.nickname: '
has '^ignored: misreads: Till tables.sales.key: [^;]*$'
lacks '^advice'
set -- "$@" --strict --ignore state.euros --ignore tables.labels.value.text
run 3 check "$@" --ignore state.keeper --ignore 'Meter state.keeper.nickname'
has "^orphans data: Till state.keeper.nickname: .*--ignore 'state.keeper.nickname'.*MESH_DROPPED_FIELDS"
has '^ignored: unreadable: Till tables.labels.value.text: '
has '^advice: \* state.keeper: .*remove its --ignore'
run 0 check "$@" --ignore state.keeper.nickname --json
has '^\{"ok": true, .*"verdict": "orphans data", "module": "Till", "path": "state.euros", [^}]*"ignored": true'
run 0 check "$till_2" "$till_2" --strict
run 0 check "$meter_2" "$meter_1" --strict --ignore state.tariff --ignore 'methods.bill[0].cents'
run 2 check "$till_1" --ignore postgresql://ann:secret@/shop
