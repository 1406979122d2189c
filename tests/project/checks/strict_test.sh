#!/bin/sh
# Checks that each test of the examples, the templates and the manual is strict, so that a hazard fails it.
set -eu
cd "$(dirname "$0")/../../.."
awk '
    has_begun && !/mesh_test_strict\(\);|\.strict\(\);/ { print FILENAME ":" FNR ": not strict"; failed = 1 }
    { has_begun = /^ *(mesh_test_begin\(|mesh::test [a-z])/ }
    END { exit failed }
' examples/*/*.c examples/*/*.cpp src/cli/templates/*_test.* README.md docs/*.md docs/reference/*.md
