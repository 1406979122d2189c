#!/bin/sh
# shellcheck disable=SC2016 # the backquotes are Markdown
# Checks that the generated tables of docs/reference/ are current. Then checks, in a copy of the sources, that the
# generator notices each way in which a list, the code and a page can come apart.
set -eu
cd "$(dirname "$0")/../../.."
scripts/docs/tables.py check

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
mkdir "$dir/docs"
cp -r include src "$dir"
cp -r docs/reference "$dir/docs"

# refuses FILE SED-SCRIPT TEXT: after that edit, the check must fail and print the text.
refuses() {
    sed "$2" "$1" >"$dir/$1"
    if scripts/docs/tables.py check "$dir" 2>"$dir/output" || ! grep -qF -- "$3" "$dir/output"; then
        echo "after $2 in $1, expected a failure with: $3"
        cat "$dir/output"
        exit 1
    fi
    cp "$1" "$dir/$1"
}
refuses docs/reference/errors.md '/^| `MESH_EBADID`/d' '+| `MESH_EBADID` |'
refuses include/mesh/error.h 's/\[The node\]/[Elsewhere]/' 'no row belongs to the table under "The node"'
refuses src/gateway/routes/findings/kinds.def '/^KIND(MEMORY,/{x;p;x;}' 'the row needs a comment above it'
refuses src/base/util/log/limits.def 's/^ \* At the limit:/ */' 'with a line "At the limit: '
refuses src/base/log_messages.def '/^MESSAGE("limit reached")/d' 'add MESSAGE("limit reached") to src/base/'
refuses src/base/util/log/limits.c 's/"limit reached"/"full"/' 'no source logs this message'
refuses src/base/util/log/limits.c 's/"limit reached"/text/' 'the message is no constant text'
refuses src/base/util/log/limits.c 's/MESH_LOG_WARN/MESH_LOG_INFO/' '+| `limit reached` | info |'
refuses src/net/log_messages.def '/^REASONS(REFUSAL_NO_MD5)/d' 'add REFUSAL_NO_MD5 to a row of REASONS'

sed -i '/^| `MESH_EBADID`/d' "$dir/docs/reference/errors.md"
scripts/docs/tables.py write "$dir"
diff -r docs/reference "$dir/docs/reference"
