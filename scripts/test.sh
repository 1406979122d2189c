#!/bin/sh
# Installs missing packages, builds the presets that are named, and runs the tests of all of them in one ctest run.
# Then lists the skipped tests and cases, which print a line "skipped: REASON". The exit status is ctest's.
#   TESTS=REGEX    runs only the tests whose names match, also those labelled `slow` (tests/slow.cmake)
set -eu
cd "$(dirname "$0")/.."
scripts/deps.sh test
scripts/nginx.sh
scripts/build.sh "$@"
{
    echo "# Written by scripts/test.sh: one ctest run over these presets."
    for preset in "$@"; do echo "subdirs($preset)"; done
} >build/CTestTestfile.cmake
[ -n "${TESTS:-}" ] && omitted="^$" || omitted="^slow$"
# Four times as many at a time as there are processors: most tests wait longer than they compute.
status=0
ctest --test-dir build --output-on-failure --parallel "$((4 * ${JOBS:-$(nproc)}))" --no-tests=error \
    --tests-regex "${TESTS:-.}" --label-exclude "$omitted" || status=$?
awk -f scripts/skipped.awk build/Testing/Temporary/LastTest.log
exit "$status"
