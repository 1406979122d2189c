#!/bin/sh
# test.sh [EMULATOR…] BANK: kills the bank five times, and checks that no acknowledged deposit is missing.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
"$@" --kills 5 --ms 100 --quarantine-ms 5000 "$dir/bank.db"
