#!/bin/sh
# Tests the dashboard of a real cluster in Debian's chromium.
#   browser.sh                           runs the next four
#   browser.sh dashboard [WORDS]         clicks through every screen, and checks its text
#   browser.sh incidents [WORDS]         stages incidents, and finds each from the first screen
#   browser.sh operations [WORDS]        the same for incidents of clients, deployments and resources
#   browser.sh accuracy [WORDS]          changes things behind an open page, which must stay true and keep its input
#   browser.sh pictures                  generates docs/pictures/dashboard-*.png; five minutes
#   browser.sh cost [NODES PROCESSES]    measures the cost of each screen; default 3 nodes, 600000 processes
# MESH names a program to use instead of building one.
set -eu
cd "$(dirname "$0")/../.."
what="${1:-all}"
case "$what" in
all | dashboard | incidents | operations | accuracy | pictures | cost) [ $# = 0 ] || shift ;;
*)
    echo "usage: browser.sh [dashboard|incidents|operations|accuracy [WORDS] | pictures | cost [NODES PROCESSES]]" >&2
    exit 2
    ;;
esac
scripts/deps.sh browser >&2
scripts/test/npm.sh >&2
[ -n "${MESH:-}" ] || TARGET=mesh scripts/build.sh release >&2
shared() { "${CC:-cc}" -std=c11 -shared -fPIC -I include "$@"; }
shared -o build/browser/clerk.so tests/system/browser/clerk.c
shared -o build/browser/clerk-patched.so -D CLERK_PATCHED=true tests/system/browser/clerk.c
shared -o build/browser/teller.so -D CLERK_DURABLE=true tests/system/browser/clerk.c
shared -o build/browser/slow_disk.so -D _GNU_SOURCE tests/system/browser/slow_disk.c
shared -o build/browser/small_machine.so -D _GNU_SOURCE tests/system/browser/small_machine.c -ldl
MESH="${MESH:-build/release/mesh}" CHROMIUM="$(command -v chromium)"
export MESH CHROMIUM
if [ "$what" = all ]; then
    node tests/system/browser/dashboard.mjs
    node tests/system/browser/incidents.mjs
    node tests/system/browser/operations.mjs
    node tests/system/browser/accuracy.mjs
else
    node "tests/system/browser/$what.mjs" "$@"
fi
[ "$what" != pictures ] || pngquant --force --ext .png --strip --nofs 128 docs/pictures/dashboard-*.png
