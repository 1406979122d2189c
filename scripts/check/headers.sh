#!/bin/sh
# Checks that every header compiles alone when included twice. Headers of src/ are compiled as C11; public headers also
# pedantically without _GNU_SOURCE, and as C++17; .hpp files only as C++17. Clang compiles each header separately, to
# find missing includes. gcc has the same system headers, so it compiles all in one file for its own warnings, in a
# tenth of the time. Prints the diagnostics, and fails if there are any.
#   headers.sh [FLAG…]    flags such as -I for the headers of other libraries
set -eu
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
warnings="-Wall -Wextra -Wshadow -Wundef $(scripts/check/tested.sh --werror)"

# alone FOLDER EXTENSION: writes a file for each header that standard input names, with nothing else in it.
alone() {
    mkdir "$work/$1"
    while read -r header; do
        printf '#include <%s>\n#include <%s>\nextern int mesh_header_check;\n' "$header" "$header" \
            >"$work/$1/$(echo "$header" | tr / _).$2"
    done
}

# compile FOLDER EXTENSION PORTION GCC FLAG…: gcc over its files together, and clang over each, PORTION of them at a time.
# Clang as clang-tidy, which starts once for all of them: that takes clang longer than most headers do. It wants a check to
# run; this one is for macOS.
compile() {
    folder="$work/$1" together="$work/$1.$2" portion="$3" gcc="$4"
    shift 4
    find "$folder" -type f | LC_ALL=C sort >"$folder.list"
    xargs grep -h '^#include' <"$folder.list" >"$together"
    "$gcc" -fsyntax-only "$@" "$together"
    checks="-*,clang-diagnostic-*,darwin-dispatch-once-nonstatic"
    # shellcheck disable=SC2016 # the words of the inner shell
    xargs -P "$(nproc)" -n "$portion" sh -c '
        checks=$1 flags=$2
        shift 2
        clang-tidy --quiet --checks="$checks" --header-filter=. "$@" -- $flags
    ' sh "$checks" "$*" <"$folder.list" 2>"$work/log" || {
        grep -v -e ' generated\.$' -e '^Error while processing' "$work/log" >&2 || true
        exit 1
    }
}

headers() { (cd "$1" && shift && find . "$@" | sed 's|^\./||'); }
headers include -name '*.h' | alone public c
# The parts of mesh.hpp take seconds each: they are compiled alone only with LONG_TESTS, else through mesh.hpp.
# Programs include gateway.hpp themselves.
cxx=mesh.hpp
[ -z "${LONG_TESTS:-}" ] || cxx='*.hpp'
headers include -name '*.h' -o -name "$cxx" -o -name gateway.hpp | alone public_cxx cpp
headers src -name '*.h' | alone internal c
# shellcheck disable=SC2086 # a list of words
{
    compile public c 22 gcc -std=c11 $warnings -Wpedantic -Wstrict-prototypes "$@" -I"$PWD/include"
    compile internal c 60 gcc -std=c11 -D_GNU_SOURCE $warnings "$@" -I"$PWD/src" -I"$PWD/include"
    compile public_cxx cpp 12 g++ -std=c++17 $warnings -Wpedantic "$@" -I"$PWD/include"
}
