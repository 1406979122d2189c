#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# A node of this build saves timers that no `restore` renews, and is rolled back to the previous release, which must
# skip them. After the next upgrade they fire, except those of processes that the previous release has saved or
# forgotten. That is played with a durable module and with one that is not.
#   timers.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
. "$root/tests/chaos/upgrade/nodes.sh"
start_postgres
store="$postgres_url"
delay_ms=15000

# alarm old|new ID MESSAGE
alarm() { ask "$1" call "$capability" Alarm "$2" "$3"; }
has_rung() { alarm new "$1" :read | grep -q "rings: 1"; }
expect_bells() {
    found=$(alarm "$1" "$2" :read | grep -oE '(number|rings): [0-9]+' | sort | tr '\n' ' ') || true
    [ "$found" = "$3" ] || fail "$2 of $capability should have '$3' on the $1 node, but has '$found'"
}
serves_some() { ask "$1" ring "$capability" | grep -qE "^$1@127\.0\.0\.1 +1 +[1-9]"; }

play() {
    capability="$1"
    compile_for_both alarm upgrade_alarm.c "$2"
    start new alarm
    for id in kept saved forgotten; do alarm new "$id" "{:set, 1, $delay_ms}" >/dev/null; done
    stop new

    start old alarm
    alarm old saved '{:set, 2, 3600000}' >/dev/null
    ask old forget "$capability" Alarm forgotten >/dev/null
    stop old
    run 0 "$old_program" export --store "$store"

    start new alarm
    await has_rung kept
    expect_bells new saved "number: 1 number: 2 rings: 0 rings: 0 "
    expect_bells new forgotten ""
    sleep 1 # their timers would be overdue
    expect_bells new saved "number: 1 number: 2 rings: 0 rings: 0 "
    expect_bells new forgotten ""
    grep -q 'cannot renew a saved timer.*saved' "$dir/new.err" || fail "the lost timer is not logged"

    # The previous release also skips the timers of a hand-off, and takes their state.
    alarm new moved '{:set, 3, 3600000}' >/dev/null
    start old alarm --connect new@127.0.0.1
    await serves_some old
    stop new
    expect_bells old moved "number: 3 rings: 0 "
    stop old
}

play durable -DALARM_IS_DURABLE
play in_memory -DALARM_IN_MEMORY
