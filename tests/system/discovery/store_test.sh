#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set the variables
# Starts PostgreSQL for store_test.py, and runs it in a mount namespace.
#   store_test.sh MESH MODULE CASE    MODULE: the account of examples/bank
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/lib.sh"
. "$root/tests/support/postgres.sh"
PATH="$PATH:/usr/sbin"
unshare --net nft list ruleset >/dev/null 2>&1 || skip "network namespaces need root and nft"
command -v pgbouncer >/dev/null || skip "there is no pgbouncer"
start_postgres
unset ERL_EPMD_PORT ERL_EPMD_ADDRESS
HOME="$dir" PATH="$postgres_bin:$PATH" PYTHONPATH="$root/tests/support/net" \
    unshare --mount python3 -B "$root/tests/system/discovery/store_test.py" "$dir" "$@"
