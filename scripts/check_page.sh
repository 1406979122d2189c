#!/bin/sh
# Checks the dashboard and its tests: JSDoc types with tsc, lint and format with Biome.
#   check_page.sh [--write]    --write: reformats the files first
set -eu
cd "$(dirname "$0")/.."
scripts/npm.sh
PATH="$PWD/build/browser/node_modules/.bin:$PATH"
cd tests/browser
biome check --error-on-warnings "$@" ./*.mjs ../../src/http/page/*.[jt]s ../../src/http/page/*.css
tsc
