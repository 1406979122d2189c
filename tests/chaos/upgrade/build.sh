#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set release
# Builds the previous release ahead of the tests that run it, so that the build takes none of their time.
root=$(cd "$(dirname "$0")/../../.." && pwd)
set -- "" # lib.sh takes a program, which this script does not need
. "$root/tests/support/lib.sh"
. "$root/tests/support/release.sh"
install_release "$release"
