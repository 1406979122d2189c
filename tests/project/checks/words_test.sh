#!/bin/sh
# Checks that the manual and its guides stay short enough to be read. To add words, cut others.
set -eu
export LC_ALL=C.UTF-8 # in the C locale, some versions of wc skip words without an ASCII character
cd "$(dirname "$0")/../../.."

# below LIMIT NAME PAGE…
below() {
    limit=$1 name=$2
    shift 2
    words=$(cat "$@" | wc -w)
    echo "$name: $words words"
    [ "$words" -lt "$limit" ] || {
        echo "$name must stay below $limit words"
        exit 1
    }
}
below 39000 "the guides" docs/*.md
below 112000 "the manual" docs/*.md docs/*/*.md
