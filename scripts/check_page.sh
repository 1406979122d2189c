#!/bin/sh
# Checks the dashboard and its tests: the types in their JSDoc by tsc, lint and format by Biome.
#   check_page.sh [--write]    --write: rewrites them in the project's format first
set -eu
cd "$(dirname "$0")/.."
scripts/npm.sh
PATH="$PWD/build/browser/node_modules/.bin:$PATH"
cd tests/browser
biome check --error-on-warnings "$@" ./*.mjs ../../src/http/page/*.[jt]s ../../src/http/page/*.css
tsc
