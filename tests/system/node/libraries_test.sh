#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# A node refuses to start if a library that it needs is missing or too old, and names the version to install. Stubs
# stand in for the old libraries, and nothing is connected to.
#   libraries_test.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
cd "$dir" || exit
mkdir libraries

# stub SONAME OMITTED [CODE]: writes a library with the functions of the installed one, which all return 0, except for
# those that match the pattern OMITTED. CODE may define these.
stub() {
    run 0 nm -D --defined-only --without-symbol-versions "$(cc -print-file-name="$1")"
    awk -v omitted="$2" '$2 == "T" && $3 !~ omitted { print "long " $3 "(void) { return 0; }" }' out >stub.c
    echo "${3:-}" >>stub.c
    run 0 cc -shared -fPIC stub.c -o "libraries/$1"
}

# refuses MESSAGE FLAG…
refuses() {
    message=$1
    shift
    run 1 timeout 100 env LD_LIBRARY_PATH="$dir/libraries" "$program" run "$@"
    has_error "$message"
}

needs_curl='^mesh run: --service: fetches need libcurl\.so\.4, version 7\.76 or later: install'
: >libraries/libcurl.so.4
refuses "$needs_curl" --service a,url=http://127.0.0.1:1
stub libcurl.so.4 '^curl_version_info$' 'struct { int age; const char *text; unsigned number; } info = {0, "", 0x074b00};
    void *curl_version_info(void) { return &info; }'
refuses "$needs_curl" --service a,url=http://127.0.0.1:1

database="host=$dir dbname=bank"
: >libraries/libpq.so.5
refuses 'a PostgreSQL store needs libpq\.so\.5: install' --store "$database"
stub libpq.so.5 '[Pp]ipeline'
refuses 'libpq\.so\.5 is too old.*: install version 14 or later' --store "$database"

stub libsqlite3.so.0 '^sqlite3_libversion' 'int sqlite3_libversion_number(void) { return 3033000; }
    const char *sqlite3_libversion(void) { return "3.33.0"; }'
refuses 'SQLite is 3\.33\.0, and a file store needs 3\.34 or later' --store bank.db
stub libsqlite3.so.0 '^sqlite3_libversion' 'int sqlite3_libversion_number(void) { return 3040000; }
    const char *sqlite3_libversion(void) { return "3.40.0"; }' # its sqlite3_threadsafe returns 0
refuses 'SQLite is 3\.40\.0, .* built for threads' --store bank.db
[ ! -e bank.db ] || fail "a store was created"
