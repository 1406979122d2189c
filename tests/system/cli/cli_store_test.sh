#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh run --store: acknowledged state survives kill -9 and a clean stop, and an unusable store is reported.
#   cli_store_test.sh MESH MODULE DURABLE    MODULE: the account of examples/bank; DURABLE: plain_account.c
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
http="127.0.0.1:$(free_ports 1)"
export HOME="$dir"

start() {
    : >"$dir/out"
    "$program" run --cookie mesh --name bank@127.0.0.1 --listen 127.0.0.1 --module "$module" --capability accounts "$@" \
        >"$dir/out" 2>"$dir/err" &
    pid=$!
    await grep -q 'is ready' "$dir/out"
}
call() { "$program" call accounts Account alice "$1" --cookie mesh; }

# A relative path may have missed the real store, so a new one is reported.
cd "$dir" || exit
start --store bank.db --http "$http"
grep 'created a new, empty store' "$dir/err" | grep -qF "$(pwd -P)/bank.db" || fail "no warning of a new store"
[ "$(call '{:deposit, 100}')" = 100 ] || fail "the first deposit"
[ "$(call '{:deposit, 50}')" = 150 ] || fail "the second deposit"

# A call with a key is handled once, also if it is made again after a kill.
pay() { "$program" call accounts Account carol '{:deposit, 7}' --key "$1" --cookie mesh; }
[ "$(pay july)" = 7 ] || fail "the first payment"
[ "$(pay july)" = 7 ] || fail "the same payment again"
[ "$(pay august)" = 14 ] || fail "the second payment"
if "$program" call accounts Account carol '{:deposit, 8}' --key july --cookie mesh 2>"$dir/key"; then
    fail "a key with a different payload"
fi
grep -q 'with a different payload' "$dir/key" || fail "a key used twice: $(cat "$dir/key")"
grep -q '^mesh call: MESH_EINVAL: ' "$dir/key" || fail "a key with a different payload: $(cat "$dir/key")"
if pay '' 2>"$dir/key"; then fail "an empty key"; fi
grep -qx 'mesh call: --key: expected 1 to 255 bytes' "$dir/key" || fail "an empty key: $(cat "$dir/key")"
if "$program" cast accounts Account carol '{:deposit, 8}' --key july 2>"$dir/key"; then fail "a cast with a key"; fi
grep -q '^mesh cast: unknown flag "--key"' "$dir/key" || fail "a cast with a key: $(cat "$dir/key")"
curl -sS --max-time 100 "http://$http/metrics" >"$dir/metrics"
# Four steps, and the records of the module's name and of its types.
grep -qx 'mesh_store_saved_total 6' "$dir/metrics" || fail "saved: $(grep store "$dir/metrics")"
[ "$(curl -sS --max-time 100 "http://$http/health")" = '{"status":"ok"}' ] || fail "the health of a store that saves"
kill -KILL "$pid"
wait "$pid" 2>/dev/null || true
cat >"$dir/bank.yml" <<END
store: bank.db
END
start --config bank.yml
! grep -q 'created a new' "$dir/err" || fail "a warning of an existing store"
[ "$(call '{:withdraw, 30}')" = 120 ] || fail "after a kill"
[ "$(pay july)" = 7 ] || fail "the first payment again, after a kill"
[ "$(pay september)" = 21 ] || fail "a payment after a kill"
"$program" forget accounts Account carol --cookie mesh >"$dir/forget" || fail "carol is not forgotten"

# What is saved can be seen, and copied, while the node goes on.
show() { "$program" show accounts Account "$1" --cookie mesh; }
time='20[0-9-]+T[0-9:]+Z'
show alice >"$dir/show" || fail "the state of alice"
grep -Eqx "bank@127\.0\.0\.1 +alive +$time +$time +- +%\{balance: 120, version: 1\}" "$dir/show" ||
    fail "alice: $(cat "$dir/show")"
if show bob 2>"$dir/show"; then fail "there is a process that never was"; fi
grep -qx 'mesh show: the process is not running and has no saved state' "$dir/show" ||
    fail "of bob: $(cat "$dir/show")"
"$program" ids accounts --cookie mesh >"$dir/ids" || fail "the ids"
printf 'MODULE   ID\nAccount  alice\n' | cmp -s - "$dir/ids" || fail "the ids: $(cat "$dir/ids")"
[ "$("$program" ids accounts bo --cookie mesh --json)" = '[]' ] || fail "ids that begin with bo"
[ "$("$program" ids accounts al --cookie mesh --json)" = '[{"module": "Account", "id": "alice"}]' ] || fail "ids by --json"
(cd "$dir" && "$program" backup copy.db --cookie mesh >"$dir/backup") || fail "a backup"
if "$program" backup "$dir/copy.db" --cookie mesh 2>"$dir/backup"; then fail "a backup replaces a file"; fi
grep -q "^mesh backup: .*$dir/copy.db" "$dir/backup" || fail "a backup of that name is there: $(cat "$dir/backup")"
[ "$(call '{:withdraw, 20}')" = 100 ] || fail "after a backup"

# Another node may not have it open as well.
if "$program" run --store "$dir/bank.db" >"$dir/second" 2>&1; then fail "two nodes have one file open"; fi
grep -q "^mesh run: --store: .*$dir/bank.db" "$dir/second" || fail "the second node says: $(cat "$dir/second")"

kill -TERM "$pid"
wait "$pid" || fail "exit code after SIGTERM"
start --store "$dir/bank.db"
show alice >"$dir/show" || fail "the state of alice, who sleeps"
grep -Eqx 'bank@127\.0\.0\.1 +asleep +- +20[0-9TZ:-]+ +- +%\{balance: 100, version: 1\}' "$dir/show" || fail "$(cat "$dir/show")"
[ "$(call :balance)" = 100 ] || fail "after a stop"
kill -TERM "$pid"
wait "$pid" || fail "exit code after SIGTERM"
start --store "$dir/copy.db"
[ "$(call :balance)" = 120 ] || fail "from the backup"

# What is forgotten begins anew, also after a restart.
"$program" forget accounts Account alice --cookie mesh >"$dir/forget" || fail "alice is not forgotten"
grep -qx "bank@127.0.0.1 has deleted the process's state" "$dir/forget" || fail "forget says: $(cat "$dir/forget")"
if show alice >"$dir/show" 2>&1; then fail "alice is not forgotten: $(cat "$dir/show")"; fi
[ "$("$program" ids accounts --cookie mesh --json)" = '[]' ] || fail "ids of those that are forgotten"
[ "$(call '{:deposit, 5}')" = 5 ] || fail "after alice was forgotten"
kill -TERM "$pid"
wait "$pid" || fail "exit code after SIGTERM"
start --store "$dir/copy.db" # alice is now asleep
[ "$("$program" forget accounts Account alice --cookie mesh --json)" = '{"node": "bank@127.0.0.1"}' ] || fail "by --json"
run 0 "$program" forget accounts Account alice --cookie mesh
has_line 'bank@127.0.0.1 has no state of this process'
run 0 "$program" forget accounts Account alice --cookie mesh --json
has_line '{"node": "bank@127.0.0.1", "existed": false}'
kill -KILL "$pid"
wait "$pid" 2>/dev/null || true

# The exit code of a rescue tells whether data may be lost.
"$program" rescue "$dir/copy.db" "$dir/whole.db" >"$dir/rescue" || fail "a rescue without loss: $(cat "$dir/rescue")"
cp "$dir/copy.db" "$dir/part.db"
cp "$dir/copy.db.journal" "$dir/part.db.journal"
code=0
"$program" rescue "$dir/part.db" "$dir/rest.db" >"$dir/rescue" 2>&1 || code=$?
[ "$code" = 3 ] || fail "exit code $code of a rescue with loss"
grep -q '^mesh rescue: .*part.db.journal-wal is missing$' "$dir/rescue" || fail "rescue says: $(cat "$dir/rescue")"
start --store "$dir/copy.db"
[ "$(call :balance)" = 0 ] || fail "what is forgotten is back after a restart"
kill -TERM "$pid"
wait "$pid" || fail "exit code after SIGTERM"

# Durable modules need one, and a store needs a place.
if "$program" run --module "$3" >"$dir/none" 2>&1; then fail "a durable module runs without a store"; fi
grep -q 'module Account: a durable module needs a store' "$dir/none" || fail "without a store: $(cat "$dir/none")"
if "$program" run --store "$dir/nowhere/bank.db" >"$dir/none" 2>&1; then fail "a store in no folder"; fi
grep -q "^mesh run: --store: .*$dir/nowhere" "$dir/none" || fail "in no folder: $(cat "$dir/none")"

# A shell hides most of the log, but not the warning of a new store.
"$program" shell --store shell.db </dev/null >"$dir/none" 2>&1 || fail "a shell with a store: $(cat "$dir/none")"
grep -q 'created a new, empty store' "$dir/none" || fail "no warning of a new store in a shell"
