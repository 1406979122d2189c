#!/bin/sh
# Follows the README as a reader who adds --cpp. The arguments are those of guide_test.sh.
set -eu
document="$1" variant="$2.md"
shift
mkdir -p "$(dirname "$variant")"
# The excerpt of hello.c becomes empty lines, so that errors name the right line.
sed -e '/^mesh new /s/ --live/& --cpp/' -e '/^<!-- from: hello\.c /,/^```$/s/.*//' "$document" >"$variant"
grep -q '^mesh new hello --live --cpp ' "$variant"
exec "$(dirname "$0")/guide_test.sh" "$variant" "$@"
