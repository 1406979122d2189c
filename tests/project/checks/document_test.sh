#!/bin/sh
# Runs the code of a document with snippets.sh, whose arguments it takes. Nothing may log a hazard.
set -eu
errors=$(mktemp)
trap 'cat "$errors" >&2; rm -f "$errors"' EXIT
trap 'exit 1' INT TERM
"$(dirname "$0")/../../../scripts/docs/snippets.sh" "$@" 2>"$errors"
! grep -rIE 'hazard(=|":)' "$errors" "$2"
