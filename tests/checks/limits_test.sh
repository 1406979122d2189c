#!/bin/sh
# Checks that docs/errors.md lists exactly the limits of src/base/limits.h, and that the sources count each one.
set -eu
cd "$(dirname "$0")/../.."
export LC_ALL=C
defined=$(sed -nE 's/^ *X\(LIMIT_[A-Z_]+, "(.*)"\).*/\1/p' src/base/limits.h | sort)
# shellcheck disable=SC2016 # the backquotes are Markdown
documented=$(sed -nE '/^## Limits/,/^## [^L]/s/^\| `([a-z_]+)` \|.*/\1/p' docs/errors.md | sort)
if [ -z "$defined" ] || [ "$defined" != "$documented" ]; then
    echo "not in both src/base/limits.h and docs/errors.md:"
    printf '%s\n%s\n' "$defined" "$documented" | sort | uniq -u
    exit 1
fi
sed -nE 's/^ *X\((LIMIT_[A-Z_]+),.*/\1/p' src/base/limits.h | while read -r limit; do
    grep -rqw --include='*.c' "$limit" src || { echo "$limit is never counted"; exit 1; }
done
