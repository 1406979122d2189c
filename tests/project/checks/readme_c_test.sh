#!/bin/sh
# Follows the README as a reader who leaves out --cpp. The arguments are those of guide_test.sh.
set -eu
document="$1" variant="$2.md"
shift
mkdir -p "$(dirname "$variant")"
# The excerpt of hello.cpp becomes empty lines, so that errors name the right line.
sed -e '/^mesh new /s/ --cpp//' -e '/^<!-- from: hello\.cpp/,/^```$/s/.*//' "$document" >"$variant"
grep -q '^mesh new hello --live  *#' "$variant"
exec "$(dirname "$0")/guide_test.sh" "$variant" "$@"
