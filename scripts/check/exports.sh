#!/bin/sh
# Compares the symbols that libmesh.so exports with src/exports.txt, which lists each symbol version followed by its
# symbols (cmake/exports.cmake). The list of libmesh-gateway.so is src/gateway/exports.txt.
#   exports.sh check LIBRARY   fails when they differ
#   exports.sh write LIBRARY   regenerates the list (make exports)
#
# For libmesh.so, the check also fails unless tests/simulated/endings/functions.def names each symbol once, and no other.
#
# A version is released once mesh/version.h has another number, or its heading in CHANGELOG.md has a date. Both commands
# then fail if it gains or loses a symbol. Its line gets a checksum, so that an edit of the list cannot hide that.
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

release=$(sed -nE 's/^#define MESH_VERSION_(MAJOR|MINOR|PATCH) //p' "$root/include/mesh/version.h" | paste -sd .)
unreleased="MESH_${release%.0}"
! grep -q "^## $release ([0-9-]*)" "$root/CHANGELOG.md" || unreleased=""

# Both files have lines of the form VERSION SYMBOL.
nm -D --defined-only "$2" >"$dir/symbols"
awk '$2 != "A" { split($3, part, /@+/); print part[2], part[1] }' "$dir/symbols" | sort -u >"$dir/exported"
awk '/^MESH_/ { version = $1; next } { print version, $1 }' "$list" >"$dir/listed"
! grep -v '^MESH_[0-9.]* mesh_' "$dir/exported" >&2 || fail "These symbols are not named mesh_…, or have no version."

versions=$(cut -d ' ' -f 1 "$dir/exported" "$dir/listed" | sort -uV)
for version in $versions; do
    sed -n "s/^$version //p" "$dir/exported" >"$dir/names"
    heading=$version
    if [ "$version" != "$unreleased" ]; then
        sed -n "s/^$version //p" "$dir/listed" | diff -u - "$dir/names" >&2 ||
            fail "$version is released, so its symbols cannot change (+ new, - gone)." \
                "Restore a symbol that is gone. For a new one, raise the number in include/mesh/version.h."
        heading="$version released $(cksum <"$dir/names" | cut -d ' ' -f 1)"
    fi
    [ ! -s "$dir/names" ] || echo "$heading" | cat - "$dir/names"
done >"$dir/new"
! grep ' released ' "$list" | grep -vxFf "$dir/new" >&2 || fail "This released version was edited in $name: undo that."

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
    cut -d ' ' -f 2 "$dir/listed" | sort | diff -u - "$dir/rows" >&2 ||
        fail "$rows must give each function of $name one call, or a reason for none (- missing, + stale)."
fi
