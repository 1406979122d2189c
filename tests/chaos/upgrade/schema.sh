#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# Nodes of the previous release and of this build relieve each other on one PostgreSQL store, which either has created.
# They run as its owner, and as a role that has only data rights. Each must read what the other has written, and only
# an upgrade may replace functions. An upgraded store must have the schema of a new one, apart from whitespace.
#   schema.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/release.sh"
. "$root/tests/chaos/upgrade/nodes.sh"
capability=shelves
compile_for_both shelf upgrade_shelf.c

url_of() { echo "postgresql:///$database?host=$postgres_base&user=$1"; }
sql() { "$postgres_bin/psql" -X -q -A -t -v ON_ERROR_STOP=1 "$(url_of mesh)" -c "$1"; }
# Replacing a function changes its xmin, even if the text stays the same.
function_versions() { sql "SELECT proname, xmin FROM pg_proc WHERE proname LIKE 'mesh%' ORDER BY 1"; }
# Prints the schema with one word, string or sign on each line.
schema_tokens() {
    run 0 "$postgres_bin/pg_dump" --schema-only "$(url_of mesh)"
    grep -vE '^(--|\\)' "$dir/out" | grep -oE "'[^']*'|[[:alnum:]_]+|[^ ]"
}

# join old|new ROLE
join() {
    store=$(url_of "$2")
    start "$1" shelf --connect "$(other_than "$1")@127.0.0.1"
}
# Continues the count in the state, and adds a row to the table.
continue_work() {
    visits=$((visits + 1))
    run 0 ask "$1" call shelves Shelf 1 :visit
    has_line "{$visits, $visits}"
}
# relieve old|new ROLE: starts that node beside the other, which then stops.
relieve() {
    before=$(function_versions)
    join "$1" "$2"
    stop "$(other_than "$1")"
    continue_work "$1"
    if ! $is_upgraded && [ "$1 $2" = "new owner" ]; then
        is_upgraded=true
    else
        [ "$(function_versions)" = "$before" ] || fail "the $1 node has replaced functions as $2, in $database"
    fi
    if grep -E 'store (has an outdated|lacks|cannot)' "$dir/$1.err"; then
        fail "the $1 node finds fault with the schema as $2, in $database"
    fi
}

start_postgres
database=postgres
sql "CREATE ROLE owner LOGIN; CREATE ROLE clerk LOGIN"
for first in old new; do
    sql "CREATE DATABASE made_by_$first OWNER owner"
    database="made_by_$first" second=$(other_than "$first") visits=0 is_upgraded=false
    [ "$first" = old ] || is_upgraded=true
    sql "ALTER DEFAULT PRIVILEGES FOR ROLE owner GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO clerk"
    join "$first" owner
    continue_work "$first"
    for role in clerk owner owner clerk; do
        relieve "$second" "$role"
        relieve "$first" "$role"
    done
    stop "$first"
    schema_tokens >"$dir/$first.schema"
done
run 0 diff -U 8 "$dir/old.schema" "$dir/new.schema"
echo "upgrade: release $release and this build share a store's schema, whichever has created it"
