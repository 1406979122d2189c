#!/bin/sh
# Checks JavaScript and CSS: lint and format with Biome, and the JSDoc types of the dashboard and its tests with tsc.
#   page.sh [--write]    --write: reformats the files first
set -eu
cd "$(dirname "$0")/../.."
scripts/test/npm.sh
PATH="$PWD/build/browser/node_modules/.bin:$PATH"
cd tests/system/browser
biome check --error-on-warnings "$@" ./*.mjs ../../../src/gateway/dashboard/*.[jt]s ../../../src/gateway/dashboard/*.css \
    ../../chaos/*.mjs ../../chaos/servers/*.mjs ../gateway/clients/*.mjs \
    ../../../examples/*/page/*.js ../../../examples/*/page/*.css \
    ../../../src/cli/templates/page/*.js ../../../src/cli/templates/page/*.css
tsc
