#!/bin/sh
# Checks that the guides stay short enough to be read. To add words, cut others, or move rules to the reference, which
# has no bound.
set -eu
export LC_ALL=C.UTF-8 # in the C locale, some versions of wc skip words without an ASCII character
cd "$(dirname "$0")/../../.."

limit=36000
words=$(cat docs/*.md | wc -w)
echo "the guides: $words words"
[ "$words" -le "$limit" ] || {
    echo "the guides may have at most $limit words"
    exit 1
}
