#!/bin/sh
# Installs the npm packages that check and test the dashboard into build/browser; does nothing when they are there.
set -eu
cd "$(dirname "$0")/.."
! cmp -s tests/browser/package-lock.json build/browser/installed || exit 0
mkdir -p build/browser
cp tests/browser/package.json tests/browser/package-lock.json build/browser
npm ci --prefix build/browser --ignore-scripts --no-audit --no-fund --loglevel error
cp tests/browser/package-lock.json build/browser/installed
