#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# Bursts of posts between this build and the previous release. Senders and receivers move between the two in the middle
# of each burst, and every post must be handled or returned once, in order.
#   posts.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
. "$root/tests/chaos/upgrade/nodes.sh"
compile_for_both relay upgrade_relay.c
start_postgres
capability=relay store="$postgres_url" ids=$(seq 1 8) posts=200

# A post that was running at a kill waits for a quarantine.
join() { start "$1" relay --connect "$(other_than "$1")@127.0.0.1" --quarantine-ms 1000; }
both_serve() {
    hosts=""
    for id in $ids; do hosts="$hosts $(ask new call relay Relay "$id" :host)"; done
    case "$hosts" in *old*new* | *new*old*) ;; *) return 1 ;; esac
}
burst() {
    for id in $ids; do run 0 ask "$1" call relay Relay "$id" "{:burst, $posts}"; done
}
# Sums the reports of all processes in $sent, $handled, $returned and $misordered.
have_arrived() {
    for id in $ids; do ask "$1" call relay Relay "$id" :report || return 1; done >"$dir/reports"
    tr -d '{},' <"$dir/reports" | awk '{ s += $1; h += $2; r += $3; m += $4 } END { print s, h, r, m }' >"$dir/sums"
    read -r sent handled returned misordered <"$dir/sums"
    [ "$misordered" = 0 ] || fail "$misordered posts were lost, repeated, overtaken or wrongly returned"
    [ $((handled + returned)) = "$sent" ]
}
await_posts() {
    deadline=$(($(date +%s) + 300))
    until have_arrived "$1"; do
        [ "$(date +%s)" -lt "$deadline" ] || fail "posts are missing; sent, handled, returned: $(cat "$dir/sums")"
        sleep 0.2
    done
}

join old
join new
for signal in TERM KILL; do
    for leaving in new old; do
        await both_serve
        burst "$leaving"
        pid=$(cat "$dir/$leaving.pid")
        kill -"$signal" "$pid"
        wait "$pid" || [ "$signal" = KILL ] || fail "the $leaving node has failed: $(cat "$dir/$leaving.err")"
        join "$leaving"
        await_posts "$leaving"
    done
done
poisoned=$((4 * posts / 97)) # for each of 64 pairs of processes
[ "$returned" = $((poisoned * 64)) ] || fail "$returned posts were returned"
echo "upgrade: of $sent posts to and from release $release, $handled were handled and $returned returned, each once"
