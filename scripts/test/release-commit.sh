#!/bin/sh
# Prints the commit of a release, from releases.txt.
#   release-commit.sh RELEASE    such as 0.3.0, or 0.3 for short
set -eu
list="$(dirname "$0")/../../releases.txt"
awk -v release="$1" '$1 == release "" || $1 == release ".0" { print $2; found = 1 } END { exit !found }' "$list" || {
    echo "release-commit.sh: releases.txt has no release $1" >&2
    exit 1
}
