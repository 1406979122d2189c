#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir and old
# Runs processes with due fetches and cron reminders on a node of release 0.3, with a file and with PostgreSQL. The next
# current node sends and fires them, except those of the processes that the old node has forgotten.
#   outside.sh MESH [OLD]    OLD: where that release is installed; by default it is built in build/chaos/0.3
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/release.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/chaos/upgrade/nodes.sh"

run 0 cc -shared -fPIC -I "$root/include" "$root/tests/system/modules/payer.c" -o "$dir/payer.so"
run 0 cc -shared -fPIC -D OLD -I "$old/include" "$root/tests/system/modules/payer.c" -o "$dir/old_payer.so"

# The bank prints its port and then each path. It refuses requests until the file `open` exists.
python3 -u -c '
import http.server, os, sys
class Bank(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        print(self.path)
        self.send_response_only(200 if os.path.exists(sys.argv[1]) else 503)
        self.end_headers()
server = http.server.HTTPServer(("127.0.0.1", 0), Bank)
print(server.server_port)
server.serve_forever()' "$dir/open" >>"$dir/bank" &
await test -s "$dir/bank"
bank="bank,url=http://127.0.0.1:$(cat "$dir/bank")"
export no_proxy=127.0.0.1
capability=billing

count() { grep -c -e "$1" "$2" || true; }
has_count() { [ "$(count "$2" "$3")" = "$1" ]; }
all_wait() { [ "$(ask new letters --kind fetch | grep -c 'status 503')" = 4 ]; }
cpu_ticks() { awk '{ print $14 + $15 }' "/proc/$(cat "$dir/old.pid")/stat"; }
saved_rows() { "$program" export --store "$store" | grep -E '"kind":"(fetch|cron_reminder|anchor)"'; }

# Saves a fetch and a cron reminder for each process, and makes them due.
prepare() {
    rm -f "$dir/open"
    start new payer --service "$bank"
    for id in called idle gone reused; do
        run 0 ask new call billing Payer $id :pay
        run 0 ask new call billing Payer $id :subscribe
    done
    await all_wait
    stop new
    run 0 "$program" letters --retry --store "$store"
    run 0 "$program" export --store "$store"
    sed 's/"at_ms":[0-9]*/"at_ms":1000/' "$dir/out" >"$dir/due.jsonl"
    run 0 "$program" import "$dir/due.jsonl" --edited --overwrite --store "$store"
    saved_rows | grep -E '"id":"(called|idle)"' >"$dir/rows"
    has_count 6 . "$dir/rows" || fail "wrong rows: $(cat "$dir/rows")"
    : >"$dir/bank"
    : >"$dir/open"
}

# An ordinary reminder takes three seconds, in which a busy loop would use up to 300 ticks.
run_old() {
    start old old_payer
    run 0 ask old call billing Payer called :remind
    before=$(cpu_ticks)
    await grep -qx 'other called' "$dir/old.out"
    ticks=$(($(cpu_ticks) - before))
    echo "the old node has used $ticks ticks in 3 s"
    [ "$ticks" -lt 30 ] || fail "the old node is busy with the due rows"
    run 0 ask old call billing Payer gone :forget
    run 0 ask old call billing Payer reused :forget
    for id in called reused; do
        run 0 ask old call billing Payer $id :count
        has_line '[0, 0]'
    done
    stop old
    has_count 1 '^other\|^paid\|^billed' "$dir/old.out" || fail "a handler has run: $(cat "$dir/old.out")"
    has_count 0 'WARN\|ERROR' "$dir/old.err" || fail "the old node complains: $(cat "$dir/old.err")"
    saved_rows | diff "$dir/rows" - || fail "the rows have changed"
}

run_new() {
    start new payer --service "$bank"
    await has_count 4 '^paid\|^billed' "$dir/new.out"
    await has_count 2 'dropping the fetches and cron reminders of a forgotten process.*count=2' "$dir/new.err"
    for expected in 'called [1, 1]' 'idle [1, 1]' 'gone [0, 0]' 'reused [0, 0]'; do
        run 0 ask new call billing Payer "${expected%% *}" :count
        has_line "${expected#* }"
    done
    stop new
    run 0 "$program" letters --store "$store" --json
    has_line '[]'
    [ "$(sort "$dir/bank" | xargs)" = '/private/called /private/idle' ] || fail "wrong requests: $(cat "$dir/bank")"
}

store="$dir/store.db"
prepare
run_old
run_new

start_postgres
store="$postgres_url"
prepare
run_old
run_new
