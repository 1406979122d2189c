#!/bin/sh
# Compares our declarations of libcurl, zlib and libpq, which Mesh loads at run time, with the libraries' headers.
# The declarations are copied from the sources, because their names collide with those of the headers. abi_test.cpp has
# the comparisons of structs and functions; a constant or a function that is added to the sources needs no change here.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../../src"
for library in libcurl zlib libpq; do
    pkg-config --exists "$library" || {
        echo "skipped: the headers of $library are not installed"
        exit 77
    }
done
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# constants PREFIX FILE: prints "NAME VALUE" for each enumerator. Fails if there is none.
constants() {
    grep -oE "\\b$1[A-Z0-9_]* = [^,} ]+" "$2" | sed 's/ = / /' | grep .
}

# block FIRST_LINE FILE: prints a declaration up to its closing brace.
block() {
    sed -n "/^$1/,/^}/p" "$2" | grep .
}

{
    constants CURL base/web/web_curl.h
    constants WEB_Z_ base/web/web_job.c | sed '/^WEB_Z_GZIP_OR_ZLIB /s/^[^ ]*/MAX_WBITS/; s/^WEB_//'
    constants PQ_ store/postgres/pq.h | sed -E 's/^PQ_(CONNECTION_)/\1/; s/^PQ_(POLLING_|COMMAND_|TUPLES_|PIPELINE_)/PGRES_\1/
        s/^PQ_TRANSACTION_/PQTRANS_/; s/^PQ_ERRORS_/PQERRORS_/; s/^PQ_SQLSTATE/PG_DIAG_SQLSTATE/
        s/^PQ_SEVERITY/PG_DIAG_SEVERITY_NONLOCALIZED/; s/^PQ_SOURCE/PG_DIAG_SOURCE_FILE/'
} | while read -r name value; do
    case $name in # the version of libcurl that has introduced it
    CURLE_TOO_LARGE) since=0x080600 ;;
    CURLMOPT_RESOLVE_THREADS_MAX | CURLMOPT_QUICK_EXIT) since=0x081400 ;;
    CURLOPT_QUICK_EXIT) since=0x075700 ;;
    *) since=0 ;;
    esac
    printf '#if LIBCURL_VERSION_NUM >= %s\nstatic_assert(%s == %s);\n#endif\n' "$since" "$name" "$value"
done >"$dir/generated.inc"

{
    grep -oE 'FIND\([a-z_]+\)' base/web/web_curl.c | sed -E '/\(name\)/d
        s/FIND\((.*)\)/SAME_CALL(ours::web_curl::\1, curl_\1);/' | grep .
    sed -nE 's/^ *X\((\w+),.*/SAME_CALL(ours::pq_functions::\1, PQ\1);/p' store/postgres/pq.h | grep .
} >>"$dir/generated.inc"

{
    block 'struct web_curl_message {' base/web/web_curl.h
    block 'struct web_curl {' base/web/web_curl.h
    block 'struct web_curl_address {' base/web/web_engine.c
    block 'struct web_inflater {' base/web/web_job.c
    block 'static struct {' actor/trace/exporter.c
    sed -n '/^typedef struct pg_conn/,/^};/p' store/postgres/pq.h
} >"$dir/ours.inc"

# shellcheck disable=SC2046 # a list of words
c++ -std=c++17 -fsyntax-only -Wno-deprecated-declarations -I "$dir" $(pkg-config --cflags libcurl zlib libpq) \
    "$here/abi_test.cpp"
echo "$(grep -c ^static_assert "$dir/generated.inc") constants and $(grep -c ^SAME_CALL "$dir/generated.inc") functions"
