#!/bin/sh
# Prints a checksum of all files that the tests depend on.
set -eu
cd "$(dirname "$0")/../.."
find CMakeLists.txt CMakePresets.json bench cmake docs examples include scripts src tests -type f -exec cksum {} + |
    LC_ALL=C sort | cksum
