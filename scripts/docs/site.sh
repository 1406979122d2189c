#!/bin/sh
# Builds the documentation site from the README, the pages under docs/, and an API reference generated from the headers.
# The result is build/docs/index.html, which loads no external resources.
#   site.sh            the site
#   site.sh pages DIR  only its pages, as Markdown; DIR must not exist
set -eu
cd "$(dirname "$0")/../.."

# The pages lie as in the repository, so that their links hold.
pages() {
    mkdir -p "$1/bench"
    cp README.md "$1/index.md"
    cp CONTRIBUTING.md CHANGELOG.md SECURITY.md releases.txt docs/site/site.css "$1"
    cp bench/README.md "$1/bench"
    cp -r docs "$1/docs"
    rm -r "$1/docs/site" "$1/docs/man"
    cp -r deploy examples "$1"
    cp examples/chat/page/chat.css "$1/examples/agent/page" # whose page shares it
    # "c file" is a note for the tests (CONTRIBUTING.md, "Code in the documents").
    sed -i -E 's/^(```c(pp)?) file$/\1/; s/^```text$/```{.text .terminal}/' "$1"/*.md "$1"/docs/*.md \
        "$1"/docs/*/*.md
    python3 docs/site/reference.py include "$1/reference" "$1/index.md" "$1"/docs/*.md "$1"/docs/reference/*.md
}

# The navigation, from the tables of the README and the indexes of the reference and of the headers.
navigation() {
    echo "nav:"
    echo "  - Overview: index.md"
    sed -nE -e 's/^\| (\w+) \| \|$/  - \1:/p' \
        -e 's/^\| \[([^]]*)\]\(([^)]*)\).*/      - "\1": \2/p' README.md
    sed -nE 's/^\| \[([^]]*)\]\(([^)]*)\).*/      - "\1": docs\/reference\/\2/p' docs/reference/README.md
    echo "      - Headers:"
    echo "          - All names: reference/index.md"
    sed -nE 's/^## \[([^]]*)\]\(([^)]*)\)/          - \1: reference\/\2/p' "$1/reference/index.md"
    echo "  - Internals:"
    printf '      - %s\n' CONTRIBUTING.md docs/internals/*.md
    echo "  - Security policy: SECURITY.md"
    echo "  - Changelog: CHANGELOG.md"
}

if [ "${1:-}" = pages ]; then
    pages "$2"
    exit
fi
work=build/docs-pages
rm -rf "$work"
mkdir -p build
pages "$work"
{
    cat docs/site/mkdocs.yml
    echo "docs_dir: $PWD/$work"
    echo "site_dir: $PWD/build/docs"
    navigation "$work"
} >build/mkdocs.yml
PYTHONDONTWRITEBYTECODE=1 mkdocs build --quiet --strict --config-file build/mkdocs.yml
python3 docs/site/check.py build/docs
echo "build/docs/index.html"
