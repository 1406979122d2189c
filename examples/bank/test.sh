#!/bin/sh
# test.sh [EMULATOR…] BANK: kills the bank five times, and checks that no acknowledged deposit is missing.
set -eu
dir=$(mktemp -d)
trap '[ $? = 0 ] || [ -z "${MESH_TEST_EVIDENCE:-}" ] || cp -R "$dir" "$MESH_TEST_EVIDENCE/" || true; rm -rf "$dir"' EXIT
trap 'exit 1' TERM
"$@" --kills 5 --ms 100 --quarantine-ms 5000 "$dir/bank.db"
