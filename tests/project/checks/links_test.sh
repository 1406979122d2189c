#!/bin/sh
# Checks that the documents' links resolve, also those into the users' pages of the previous release, that the
# contributors' pages have no hidden anchors, that every page is listed in its index, that the pages which sources name
# exist, that only releases.txt names commits, and that scripts/docs/links.awk finds broken links.
set -eu
export LC_ALL=C # links.awk goes through bytes
cd "$(dirname "$0")/../../.."
links="scripts/docs/links.awk"
set -- README.md CONTRIBUTING.md CHANGELOG.md SECURITY.md bench/README.md examples/README.md docs/*.md docs/*/*.md
awk -f "$links" "$@"

fail() {
    echo "$@"
    exit 1
}

# listed INDEX PAGE…
listed() {
    index=$1
    shift
    for page; do
        [ "$page" = "$index" ] || grep -qF "(${page#"$(dirname "$index")"/})" "$index" || fail "$index does not list $page"
    done
}
listed README.md docs/*.md docs/reference/README.md
listed docs/reference/README.md docs/reference/*.md
listed CONTRIBUTING.md docs/internals/*.md

if grep -n '<a id=' CONTRIBUTING.md docs/internals/*.md; then
    fail "the contributors' pages keep no old addresses; link to a heading"
fi

grep -rhoE 'docs/[a-z/-]+\.md' src include deploy examples docs/man | sort -u | while read -r page; do
    [ -f "$page" ] || fail "the sources name $page, which does not exist"
done
commits=$(awk '!/^#/ { printf "%s|", substr($2, 1, 7) }' releases.txt)
if grep -rnIE "$commits"'[Cc]ommits? `?[0-9a-f]{7,40}\b' ./*.md .ci bench cmake deploy docs examples include scripts \
    src tests; then
    fail "only releases.txt names commits; other files name releases"
fi

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
# The previous release has kept the addresses of those before it. Only the sections on nodes that cannot join this
# release's clusters end with their subject, since no page could answer a reader who follows such a link.
ended='docs/reference/(compatibility|upgrades)\.md#(nodes-of-[0-9]|which-release-do-i-have)'
release=$(scripts/test/previous-release.sh)
commit=$(scripts/test/release-commit.sh "$release")
if git cat-file -e "$commit" 2>/dev/null; then
    mkdir "$dir/$release"
    git archive "$commit" README.md docs ':!docs/internals' | tar -x -C "$dir/$release"
    (cd "$dir/$release" && awk -v anchors=1 -f "$OLDPWD/$links" README.md docs/*.md docs/*/*.md) >"$dir/links"
    [ -s "$dir/links" ] || fail "release $release has no headings"
    # The headings of a page with a redirect must be on the page that it leads to.
    sed -nE 's|^    ([a-z-]+)\.md: ([a-z/-]+\.md).*|s,(docs/\1\\.md#,(docs/\2#,|p' docs/site/mkdocs.yml >"$dir/moved"
    grep -vE "$ended" "$dir/links" | sed -f "$dir/moved" | awk -f "$links" - "$@"
else
    echo "skipped: the links of release $release, which the history lacks"
fi

mkdir "$dir/docs"
printf '# A, the `b`\n## Two\n## Two\n[a](docs/b.md#c) [b](#two-1) [c](#a-the-b) [d](https://example.com/#x) `[e](f)`\n' >"$dir/a.md"
printf '# C\n```\n[a](none.md)\n# D\n```\n[a](../a.md#two) [b](../docs)\n' >"$dir/docs/b.md"
printf '| <a id="e"></a><a id="f"></a>[a](#e) | [b](#f) |\n```\n<a id="g"></a>\n```\n' >>"$dir/docs/b.md"
(cd "$dir" && awk -f "$OLDPWD/$links" a.md docs/b.md) || exit 1
for bad in 'none.md' '#d' '../a.md#two-2' '../b.md' 'b.md#g'; do
    printf '[x](%s)\n' "$bad" >"$dir/docs/c.md"
    (cd "$dir" && awk -f "$OLDPWD/$links" a.md docs/b.md docs/c.md >said) && {
        echo "accepted: $bad"
        exit 1
    }
    grep -q '^docs/c\.md:1: ' "$dir/said"
done
