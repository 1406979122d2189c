#!/bin/sh
# Installs the pinned npm packages of NAME into build/NAME; does nothing when they are there.
#   npm.sh [browser | clients | workerd | bun]    default: browser, the packages that check and test the dashboard
set -eu
cd "$(dirname "$0")/../.."
name="${1:-browser}"
case "$name" in
browser) from=tests/system/browser ;;
clients) from=tests/system/gateway/clients ;;
*) from="bench/baselines/$name" ;;
esac
! cmp -s "$from/package-lock.json" "build/$name/installed" || exit 0
mkdir -p "build/$name"
cp "$from/package.json" "$from/package-lock.json" "build/$name"
npm ci --prefix "build/$name" --ignore-scripts --no-audit --no-fund --loglevel error
cp "$from/package-lock.json" "build/$name/installed"
