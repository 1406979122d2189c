#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# Saved casts in a rolling upgrade and its roll-back. They reach a receiver on the previous release once and in order.
# While their sender runs on that release, they wait in the store, and none is returned or given up.
#   casts.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
. "$root/tests/chaos/upgrade/nodes.sh"
compile_for_both tab upgrade_tab.c
start_postgres
store="$postgres_url"

# serve old|new CAPABILITY [FLAG…]
serve() {
    side="$1" capability="$2"
    shift 2
    start "$side" tab --connect "$(other_than "$side")@127.0.0.1" --quarantine-ms 100 "$@"
}
replies() { [ "$(ask "$1" call "$2" "$3" a "$4")" = "$5" ]; }
has_letters() { [ "$("$program" letters --all --store "$store" | grep -c tills/Till/a)" = "$1" ]; }

# The receiver is on the previous release.
serve old tills
serve new tabs
await replies new tills Till :count 0
run 0 ask new call tabs Tab a '{:burst, "a", 300}'
await replies new tills Till :count 300
await has_letters 0

# It is absent, so the next casts are still pending at the roll-back.
kill -STOP "$(cat "$dir/old.pid")"
run 0 ask new call tabs Tab a '{:burst, "a", 20}'
for side in new old; do
    kill -KILL "$(cat "$dir/$side.pid")"
    wait "$(cat "$dir/$side.pid")" || true
done
serve old tabs --capability tills
await replies old tabs Tab :sent 320
await replies old tills Till :count 300
stop old
if grep 'returned\|dead letter' "$dir/old.err"; then fail "release $release has given up a saved cast"; fi
has_letters 20 || fail "the saved casts have changed: $("$program" letters --all --store "$store")"

serve new tabs --capability tills
await replies new tills Till :count 320
await has_letters 0
replies new tabs Tab :sent 320 || fail "a saved cast was returned"
stop new
echo "upgrade: saved casts have reached release $release, and have outlasted a roll-back to it"
