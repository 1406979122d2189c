#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# A node starts and stops while its wall clock is a day ahead of the kernel's. A wait with a deadline on that clock
# would last a day, just as after a step back.
#   wall_clock_test.sh MESH MODULE PRELOAD    MODULE: unruly.c; PRELOAD: tests/chaos/modules/wall_clock.c
. "$(dirname "$0")/../../support/lib.sh"
module="$2" preload="$3"
use_private_epmd
perl -e 'print pack("q", 86400)' >"$dir/offset"

# The first node polls for signals while it waits for the second.
env MESH_CHAOS_CLOCK="$dir/offset" LD_PRELOAD="$preload" "$program" run --name a@127.0.0.1 --module "$module" \
    --capability pit --store "$dir/store" --wait-for 1 >"$dir/a.out" 2>"$dir/a.err" &
ahead=$!
await grep -q 'waiting for' "$dir/a.out" "$dir/a.err"
run_node b --connect a@127.0.0.1
await grep -q 'is ready' "$dir/a.out"
kill -TERM "$ahead"
await grep -q 'node stopped.*exit_code=0' "$dir/a.err"
wait "$ahead"
