#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Checks the output of the counter example, which makes three calls to two processes.
. "$(dirname "$0")/../../support/lib.sh"

run 0 "$program"
printf 'apples: 1\npears: 10\napples: 3\n' | cmp -s - "$dir/out" || fail "another output than expected"
