#!/bin/sh
# Installs what is missing, builds, and plays the long form of the tests that have a short one in `make test`:
#   seeds.sh [SEEDS]    of each property test of whole nodes; default: 1000, which take three minutes
# A seed that fails is named, and SEED=n plays it alone. AddressSanitizer gets a twentieth of the seeds. The other tests are
# those that ask tests/rounds.h. In the end it builds the library within another project, which `make test` only configures.
set -eu
cd "$(dirname "$0")/.."
scripts/deps.sh test
seeds="${1:-1000}"
tests="property_answered property_order property_durable property_posts property_keys property_due property_runtime_chase
    property_runtime_rings sim_scenarios sim_seeds unit_api_rings unit_kit_pause unit_kit_reunion unit_store_damage unit_store_faults
    unit_store_file unit_distribution_net_reset"
code=0

# play PRESET SEEDS TEST…
play() {
    preset="$1" count="$2"
    shift 2
    cmake --preset "$preset" -D MESH_TESTS=ON >/dev/null
    cmake --build "build/$preset" --parallel "${JOBS:-$(nproc)}" --target "$@"
    for test in "$@"; do
        LONG_TESTS=1 SEEDS="$count" "build/$preset/tests/$test" || code=1
    done
}

# shellcheck disable=SC2086 # a list of words
{
    play release "$seeds" $tests unit_store_crash unit_store_size
    play asan "$((seeds / 20 + 4))" $tests
}
tests/install/within_test.sh "$PWD/build/within" build || code=1
exit "$code"
