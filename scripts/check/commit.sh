#!/bin/sh
# Pre-commit checks: format, names and layers, clang-tidy on the most recently changed files, and the unit tests of one
# preset that compiles each file separately. `make test-all` runs the rest.
set -eu
cd "$(dirname "$0")/../.."
scripts/check/format.sh --check
scripts/check/layers.sh
scripts/check/names.sh
scripts/check/declarations.sh
scripts/build.sh debug
scripts/check/tidy.sh --recent 5
exec scripts/test/run.sh check debug --label-regex '^unit$'
