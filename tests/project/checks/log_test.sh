#!/bin/sh
# Checks that docs/reference/log-messages.md and hazards.md list exactly the messages that a node can log.
set -eu
cd "$(dirname "$0")/../../.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
export LC_ALL=C
# src/node/api/log.c passes on the program's own texts.
find src \( -name '*.[ch]' -o -name hazards.def \) ! -path 'src/cli/dev/*' ! -path src/node/api/log.c \
    -exec awk -f tests/project/checks/log_messages.awk {} + >"$dir/all"
sort -u "$dir/all" >"$dir/logged"
[ "$(wc -l <"$dir/logged")" -gt 80 ]
# The first column of the tables.
sed -nE 's/^\| (`.*`) \|.*/\1/p' docs/reference/log-messages.md docs/reference/hazards.md | sed -E 's/ \|.*//' |
    grep -oE '`[^`]+`' | tr -d '`' | sort -u >"$dir/told"
echo 'log messages suppressed by rate limit' | sort -um - "$dir/told" >"$dir/documented"
diff "$dir/logged" "$dir/documented" || {
    echo "< is logged and not in docs/reference/log-messages.md; > the other way round"
    exit 1
}
