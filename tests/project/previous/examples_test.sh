#!/bin/sh
# shellcheck disable=SC1091,SC2154 # tree.sh, which sets the variables
# Builds the examples of the previous release with this build's headers and library, and runs that release's tests of
# them. LONG_TESTS=1 includes the examples that have not changed.
#   examples_test.sh MESH BUILD-FOLDER
. "$(dirname "$0")/tree.sh"

chosen=""
for example in "$previous"/examples/*/; do
    name=$(basename "$example")
    if is_repeat "$example" "$root/examples/$name" && is_repeat "$previous/examples/support" "$root/examples/support"; then
        echo "examples/$name is the same in this release"
    else
        chosen="$chosen;$name"
    fi
done
[ -n "$chosen" ] || exit 0

run 0 cmake -S "$root/tests/project/previous/examples" -B "$dir/examples" -G Ninja -D PREVIOUS="$previous" \
    -D CHOSEN="${chosen#;}"
cmake --build "$dir/examples" --parallel 2 --target chosen
# The long forms of these tests measure this release, as its own tests do.
env -u LONG_TESTS ctest --test-dir "$dir/examples" --parallel 2 --timeout 600 --no-tests=error --output-on-failure
