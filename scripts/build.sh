#!/bin/sh
# Configures the named presets, builds them in sequence, and prints the time of each.
#   JOBS=n          parallel compiler jobs
#   TARGET=programs only the libraries and programs, which need none of the test packages
set -eu
cd "$(dirname "$0")/.."
mkdir -p build
# Asked for tests the folder has them for good: a later build of the programs leaves them as they are.
# Warnings are errors only in a build with the tests. Changing between the two kinds compiles again, so that an object
# with a warning cannot pass unnoticed.
if [ "${TARGET:-all}" = all ]; then tests=ON werror=TESTED; else tests="" werror=OFF; fi

# Side by side: one of them takes a processor for some seconds, and asks the same of the same compilers.
for preset in "$@"; do
    cmake --preset "$preset" ${tests:+-D MESH_TESTS="$tests"} -D MESH_WERROR="$werror" \
        >"build/configure-$preset.log" 2>&1 ||
        echo "configuring $preset failed" >>"build/configure-$preset.log" &
done
wait
for preset in "$@"; do
    ! grep '^configuring .* failed$' "build/configure-$preset.log" >/dev/null || {
        cat "build/configure-$preset.log" >&2
        exit 1
    }
    sed -n 's/^-- \(Warnings are not errors\)/\1/p' "build/configure-$preset.log"
    start=$(date +%s)
    cmake --build "build/$preset" --parallel "${JOBS:-$(nproc)}" --target "${TARGET:-all}"
    echo "Built $preset in $(($(date +%s) - start)) s"
done
