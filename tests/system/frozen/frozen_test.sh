#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set dir, postgres_bin and postgres_url
# Runs frozen_test.py with a port mapper, and for the kind "postgres" with a server.
#   frozen_test.sh MESH KEEPER.so LEDGER.so SAMPLE.so FINER.so file|export|postgres
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
if [ "$6" = postgres ]; then
    start_postgres
    export POSTGRES_BIN="$postgres_bin" POSTGRES_URL="$postgres_url"
fi
start_epmd
python3 -B "$(dirname "$0")/frozen_test.py" "$@" "$dir"
