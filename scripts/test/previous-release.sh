#!/bin/sh
# Prints the release before the one in include/mesh/version.h, such as 0.6 for 0.7.0. It is the only earlier release
# whose nodes and programs the tests run.
set -eu
cd "$(dirname "$0")/../.."
version=$(sed -nE 's/^#define MESH_VERSION_(MAJOR|MINOR|PATCH) //p' include/mesh/version.h | paste -sd .)
awk -v version="$version" '$1 == version { exit } /^[0-9]/ { previous = $1 }
    END { sub(/\.0$/, "", previous); print previous }' releases.txt
