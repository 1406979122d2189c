#!/bin/sh
# test.sh BANK: kills the bank five times, and checks that no acknowledged deposit is missing.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
"$1" --kills 5 --ms 100 --quarantine-ms 5000 "$dir/bank.db"
