#!/bin/sh
# Installs missing packages, builds, and runs the chaos scenarios and the long tests, or the named ones.
# docs/internals/chaos.md describes them, and tests/chaos/runner/ schedules them.
#   chaos.sh [--brief] [--untimed] [NAME…]
#   TESTS=REGEX    runs only the jobs whose names match
set -eu
cd "$(dirname "$0")/../.."
scripts/deps.sh chaos
mkdir -p build/chaos
exec 9>build/chaos/lock
flock --nonblock 9 || {
    echo "chaos.sh: another run is using build/chaos" >&2
    exit 1
}
scripts/test/reap.sh true # compiles the reaper once
# This is the least that lists the jobs and starts the scenarios. The rest is built while they run.
TARGET="chaos_programs no_tests" scripts/build.sh release
TARGET=no_tests scripts/build.sh asan tsan
export PYTHONPATH="$PWD/tests/support/net" # for machines.py
exec python3 -B tests/chaos/runner/main.py "$@"
