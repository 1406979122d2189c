#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # the sourced files, which set program, dir, old and postgres_url
# Nodes of an earlier release and of this build relieve each other on one PostgreSQL store, which either has created.
# They run as its owner, and as a role that has only data rights. Each must read what the other has written, and only
# an upgrade may replace functions. An upgraded store must have the schema of a new one, apart from whitespace.
#   schema.sh MESH [OLD]    OLD: where that release is installed; by default it is built in build/chaos/0.3
# $release selects another release.
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
. "$(dirname "$0")/../../support/release.sh"
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/chaos/upgrade/nodes.sh"
capability=shelves

# knows_tables old|new: release 0.2 does not.
knows_tables() { [ "$1" = new ] || grep -rq mesh_table_put "$old/include"; }
source="$root/tests/chaos/modules/upgrade_module.c" tables=""
if knows_tables old; then tables=-DWITH_TABLES; fi
run 0 cc -shared -fPIC -I "$old/include" ${tables:+"$tables"} "$source" -o "$dir/old.so"
run 0 cc -shared -fPIC -I "$root/include" -DWITH_TABLES "$source" -o "$dir/new.so"

url_of() { echo "postgresql:///$database?host=$postgres_base&user=$1"; }
sql() { "$postgres_bin/psql" -X -q -A -t -v ON_ERROR_STOP=1 "$(url_of mesh)" -c "$1"; }
has_function() { [ -n "$(sql "SELECT to_regproc('$1')")" ]; }
# Replacing a function changes its xmin, even if the text stays the same.
function_versions() { sql "SELECT proname, xmin FROM pg_proc WHERE proname LIKE 'mesh%' ORDER BY 1"; }
# Prints the schema with one word, string or sign on each line. The replica identity is left out: only the upgrade from
# format 1 needs and sets it, so a store of release 0.2 never gets one.
schema_tokens() {
    run 0 "$postgres_bin/pg_dump" --schema-only "$(url_of mesh)"
    grep -vE '^(--|\\)|mesh_store REPLICA IDENTITY' "$dir/out" | grep -oE "'[^']*'|[[:alnum:]_]+|[^ ]"
}

other_than() { if [ "$1" = old ]; then echo new; else echo old; fi; }
# join old|new ROLE
join() {
    store=$(url_of "$2")
    start "$1" "$1" --connect "$(other_than "$1")@127.0.0.1"
}
# Continues the count in the state, and adds a row to the table.
continue_work() {
    visits=$((visits + 1))
    run 0 ask "$1" call shelves Shelf 1 :visit
    has ", $visits}\$"
    if knows_tables "$1" && has_function mesh_commit_tables; then
        rows=$((rows + 1))
        run 0 ask "$1" call shelves Shelf 1 "{:put, $rows}"
        has_line "$rows"
    fi
}
# relieve old|new ROLE: starts that node beside the other, which then stops.
relieve() {
    before=$(function_versions) is_current=false
    if has_function mesh_load_parts; then is_current=true; fi
    join "$1" "$2"
    stop "$(other_than "$1")"
    continue_work "$1"
    if ! $is_current && [ "$1 $2" = "new owner" ]; then
        has_function mesh_load_parts || fail "the owner has not upgraded the store"
    else
        [ "$(function_versions)" = "$before" ] || fail "the $1 node has replaced functions as $2, in $database"
    fi
    if $is_current && grep -E 'store (has an outdated|lacks|cannot)' "$dir/$1.err"; then
        fail "the $1 node finds fault with the schema as $2, in $database"
    fi
}

start_postgres
database=postgres
sql "CREATE ROLE owner LOGIN; CREATE ROLE clerk LOGIN"
for first in old new; do
    sql "CREATE DATABASE made_by_$first OWNER owner"
    database="made_by_$first" second=$(other_than "$first") visits=0 rows=0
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
