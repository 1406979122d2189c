#!/bin/sh
# Checks that the generated API reference has every exported function and every error, and that all links of the site
# resolve. Needs only Python; `make docs` builds the site itself.
set -eu
export LC_ALL=C # links.awk goes through bytes
cd "$(dirname "$0")/../../.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
scripts/docs/site.sh pages "$dir/pages"
# The targets of the site's redirects are checked as the links of one more page.
sed -nE 's/^    ([a-z-]+\.md): (.*)/[\1](\2)/p' docs/site/mkdocs.yml >"$dir/pages/docs/redirects.md"
[ -s "$dir/pages/docs/redirects.md" ]
(cd "$dir/pages" && awk -f "$OLDPWD/scripts/docs/links.awk" index.md CONTRIBUTING.md CHANGELOG.md SECURITY.md \
    bench/README.md docs/*.md docs/*/*.md reference/*.md)

sed -nE 's/^    X\((\w+),.*/MESH_\1/p' include/mesh/error.h >"$dir/names"
[ "$(wc -l <"$dir/names")" -ge 30 ]
grep -hv '_compiled$' src/exports.txt src/gateway/exports.txt >>"$dir/names" # internal, says mesh/pattern.h
grep -oE '\[`\w+`\]\([^)]*#\w+\)' "$dir/pages/reference/index.md" | sed -E 's/^\[`(\w+).*/\1/' | sort -u >"$dir/made"
missing=$(sort "$dir/names" | comm -23 - "$dir/made")
[ -z "$missing" ] || {
    echo "The reference lacks:" "$missing"
    exit 1
}
