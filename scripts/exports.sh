#!/bin/sh
# Compares the symbols that libmesh.so exports with src/exports.txt, which lists each version (src/libmesh.map) followed
# by its symbols.
#   exports.sh check LIBRARY   fails when they differ
#   exports.sh write LIBRARY   regenerates the list (make exports)
set -eu
list="$(dirname "$0")/../src/exports.txt"
[ $# = 2 ] || {
    echo "usage: exports.sh check|write LIBRARY" >&2
    exit 2
}

exported=$(nm -D --defined-only "$2" | awk '$2 != "A" { split($3, part, /@+/); print part[2], part[1] }' |
    LC_ALL=C sort -u | awk '$1 != version { print version = $1 } { print $2 }')
foreign=$(echo "$exported" | grep -v -e '^mesh_' -e '^MESH_[0-9.]*$' || true)
[ -z "$foreign" ] || {
    echo "exported, though not named mesh_…, or without a version:" "$foreign" >&2
    exit 1
}
case "$1" in
write) echo "$exported" >"$list" ;;
check)
    echo "$exported" | diff -u "$list" - >&2 || {
        echo "libmesh.so exports other symbols than src/exports.txt says (+ new, - gone)." >&2
        echo "If that is meant: make exports" >&2
        exit 1
    }
    ;;
esac
