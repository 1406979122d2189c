#!/bin/sh
# shellcheck disable=SC1091,SC2154 # tree.sh, which sets the variables
# Compiles and runs the code in the user's pages of the previous release with this build, and compares its output with
# those pages. LONG_TESTS=1 includes the pages whose code has not changed.
#   manual_test.sh MESH BUILD-FOLDER [PAGE…]
. "$(dirname "$0")/tree.sh"
shift 2
cd "$previous" || exit
[ $# != 0 ] || set -- README.md docs/*.md docs/reference/*.md
guides=$(sed -n '/^set(guides /,/)$/p' tests/project/checks/CMakeLists.txt | tr -s ' ()' '\n')
[ -n "$guides" ] || fail "release $release has no list of guides"

# The pages quote and edit the projects that the previous release writes, which its users still have.
install_release "$release"
sed -i "s|^mesh new |'$old/bin/mesh' new |" README.md docs/*.md

# The module of this page has no setting, so it is now durable on a node with a store, and `mesh describe` says so.
sed -i 's/^module Lamp$/module Lamp, durable/' docs/http.md

# code_of TREE PAGE: prints the blocks of a page and their expected output, without their positions.
code_of() (
    cd "$1" && [ -f "$2" ] || exit 0
    blocks=$(mktemp -d -p "$dir")
    awk -v OUT="$blocks" -f scripts/docs/snippets.awk "$2" | while read -r kind _ file expected; do
        echo "$kind"
        sed '/^#line /d' "$file"
        case "$expected" in "$blocks"/*) cat "$expected" ;; *) echo "$expected" ;; esac
    done
)

# play PAGE: a guide gets a folder of its own, as its readers would have.
play() {
    if echo "$guides" | grep -qxF "$1"; then
        set -- tests/project/checks/guide_test.sh "$previous/$1" "$dir/page" "$previous" "$build"
    else
        set -- tests/project/checks/document_test.sh "$1" "$dir/page"
    fi
    # A new warning of an ignored error does not break a program.
    "$@" -Wno-error=unused-result -I"$root/include" -L"$build" -Wl,-rpath,"$build" -lmesh -pthread -lm
}

failed=""
for page; do
    code_of "$previous" "$page" >"$dir/old.code"
    code_of "$root" "$page" >"$dir/new.code"
    [ -s "$dir/old.code" ] || continue
    if is_repeat "$dir/old.code" "$dir/new.code"; then
        echo "$page has the same code in this release"
    else
        play "$page" || [ $? = 77 ] || failed="$failed $page"
    fi
done
[ -z "$failed" ] || fail "the code in these pages of release $release does not work:$failed"
