#!/bin/sh
# Compares the symbols that libmesh.so exports with src/exports.txt, which lists them in sorted order, one per line.
# The list of libmesh-gateway.so is src/gateway/exports.txt.
#   exports.sh check LIBRARY   fails when they differ
#   exports.sh write LIBRARY   regenerates the list (make exports)
#
# For libmesh.so, the check also fails unless tests/simulated/endings/functions.def names each symbol once, and no other.
set -eu
export LC_ALL=C
case "${1:-} $#" in
"check 2" | "write 2") ;;
*)
    echo "usage: exports.sh check|write LIBRARY" >&2
    exit 2
    ;;
esac
root="$(dirname "$0")/../.."
name=src/exports.txt
case "${2##*/}" in libmesh-gateway*) name=src/gateway/exports.txt ;; esac
list="$root/$name"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

nm -D --defined-only "$2" >"$dir/symbols"
awk '{ print $3 }' "$dir/symbols" | sort >"$dir/new"
! grep -v '^mesh_' "$dir/new" >&2 || fail "These symbols are exported, but not named mesh_…"

if [ "$1" = write ]; then
    cmp -s "$dir/new" "$list" || cat "$dir/new" >"$list"
else
    diff -u "$list" "$dir/new" >&2 ||
        fail "${2##*/} exports other symbols than $name says (+ new, - gone)." "If that is meant: make exports"
fi

# Prints the functions of the rows. A CALL counts only if its expression calls the function.
list_rows() {
    awk 'BEGIN { RS = "\n(CALL|NO_CALL)\\(" }
        NR == 1 { next }
        sub(/^"[^"]*",/, "") { sub(/\).*/, ""); for (i = 1; i <= NF; i++) print $i; next }
        { name = $1; sub(/,/, "", name); if ($0 ~ "[ (]" name "\\)?\\(") print name }' "$1"
}

rows=tests/simulated/endings/functions.def
if [ "$1 $name" = "check src/exports.txt" ]; then
    list_rows "$root/$rows" | sort >"$dir/rows"
    diff -u "$list" "$dir/rows" >&2 ||
        fail "$rows must give each function of $name one call, or a reason for none (- missing, + stale)."
fi
