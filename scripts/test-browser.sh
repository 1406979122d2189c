#!/bin/sh
# Tests the dashboard of a real cluster in Debian's chromium.
#   test-browser.sh                           clicks through every screen, and checks its text
#   test-browser.sh pictures                  generates docs/pictures/dashboard-*.png; five minutes
#   test-browser.sh cost [NODES PROCESSES]    measures the cost of each screen; default 3 nodes, 600000 processes
# MESH names a program to use instead of building one.
set -eu
cd "$(dirname "$0")/.."
what="${1:-dashboard}"
case "$what" in
dashboard | pictures | cost) [ $# = 0 ] || shift ;;
*)
    echo "usage: test-browser.sh [pictures | cost [NODES PROCESSES]]" >&2
    exit 2
    ;;
esac
scripts/deps.sh browser >&2
scripts/npm.sh >&2
[ -n "${MESH:-}" ] || TARGET=mesh scripts/build.sh release >&2
"${CC:-cc}" -std=c11 -shared -fPIC -I include -o build/browser/clerk.so tests/browser/clerk.c
"${CC:-cc}" -std=c11 -shared -fPIC -I include -o build/browser/teller.so -D CLERK_DURABLE=true tests/browser/clerk.c
MESH="${MESH:-build/release/mesh}" CHROMIUM="$(command -v chromium)" node "tests/browser/$what.mjs" "$@"
[ "$what" != pictures ] || pngquant --force --ext .png --strip --nofs 128 docs/pictures/dashboard-*.png
