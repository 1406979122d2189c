#!/bin/sh
# Installs missing packages, builds, and runs a tier of the tests (tests/CMakeLists.txt). The exit status is ctest's.
#   test.sh quick   the tests labelled quick, in the preset asan
#   test.sh all     the tests of four presets, except those labelled slow. It leaves out the quick tests if they have
#                   passed with the same sources, and then takes over the signals that they recorded.
#   TESTS=REGEX     runs the tests whose names match instead, whatever their tier
set -eu
cd "$(dirname "$0")/.."
trap 'exit 130' INT # waits until the tests' processes have ended
presets="release asan tsan fuzz"
quick=build/runs/quick
# Four tests for each processor: most of those that are not quick wait longer than they compute.
parallel=$((4 * ${JOBS:-$(nproc)}))

run_quick() {
    scripts/deps.sh test
    mkdir -p $quick
    rm -f $quick/passed
    sources=$(scripts/test/fingerprint.sh)
    TARGET=quick_tests scripts/build.sh asan
    : >$quick/signals.tsv
    MESH_TEST_SIGNALS="$PWD/$quick/signals.tsv" scripts/test/run.sh quick asan --label-regex '^quick$'
    echo "$sources" >$quick/passed
}

# prepare TARGETS
prepare() {
    scripts/deps.sh test-all
    scripts/test/nginx.sh
    # shellcheck disable=SC2086 # a list of words
    TARGET="$1" scripts/build.sh $presets
}

run_all() {
    prepare all
    export MESH_TEST_SIGNALS="$PWD/build/signals.tsv"
    if [ "$(cat $quick/passed 2>/dev/null)" = "$(scripts/test/fingerprint.sh)" ]; then
        echo "The tests of \`make test\` have passed with these sources, and are left out"
        cp $quick/signals.tsv "$MESH_TEST_SIGNALS"
        omitted='^(slow|quick)$'
    else
        : >"$MESH_TEST_SIGNALS"
        omitted='^slow$'
    fi
    # Every test requires the fixture `signals`, so its cleanup runs last: it checks what all of them have recorded.
    mkdir -p build/signals
    cat >build/signals/CTestTestfile.cmake <<END
add_test(all.docs.signals "$PWD/tests/project/signals/check.sh" "$MESH_TEST_SIGNALS")
set_tests_properties(all.docs.signals PROPERTIES LABELS docs FIXTURES_CLEANUP signals SKIP_RETURN_CODE 77)
END
    scripts/test/run.sh all "$presets signals" --parallel $parallel --label-exclude "$omitted"
}

run_selected() {
    prepare "all slow_tests"
    scripts/test/run.sh selected "$presets" --parallel $parallel
}

case "$*" in
quick | all) if [ -n "${TESTS:-}" ]; then run_selected; else "run_$1"; fi ;;
*)
    echo "usage: test.sh quick | all" >&2
    exit 2
    ;;
esac
