#!/bin/sh
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh, which sets program and dir; backquotes are Markdown
# Checks that findings, alerts and the runbook are in step, that the check notices each kind of difference, and that the
# findings name commands and screens that exist.
#   findings_test.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
root="$(cd "$(dirname "$0")/../../.." && pwd)"
kinds=src/gateway/routes/findings/kinds.def alerts=deploy/prometheus/alerts.yml
runbook=docs/runbook.md
cd "$root" || exit

# check EXIT-CODE FILE SED-SCRIPT: checks the three files, after that edit of one.
check() {
    sed "$3" "$2" >"$dir/edited"
    # shellcheck disable=SC2046 # three paths
    run "$1" python3 -B tests/system/monitoring/check_findings.py \
        $(echo "$kinds $alerts $runbook" | sed "s|$2|$dir/edited|")
}

check 0 "$kinds" ''
check 1 "$kinds" '/^KIND(MEMORY,/d'
has_line 'MeshMemoryRunningOut: no finding corresponds to this alert'
check 1 "$alerts" 's/alert: MeshNodeStalled/alert: MeshFrozen/'
has_line 'stalled: there is no alert MeshNodeStalled'
has_line 'MeshNodeStalled: the runbook describes an alert that does not exist'
check 1 "$runbook" '/^### When settings differ/d'
has_line 'settings differ: the runbook has no entry When settings differ'

sed -n 's/^ *"mesh \([^"]*\)",.*/\1/p' "$kinds" >"$dir/all"
[ "$(wc -l <"$dir/all")" = "$(grep -c '^KIND(' "$kinds")" ] || fail "a kind has no command"
sort -u "$dir/all" >"$dir/commands"
while read -r command words; do
    run 0 "$program" "$command" --help
    for word in $words; do
        case $word in --*) has "^  $word( |$)" ;; esac
    done
done <"$dir/commands"
sed -n 's/^KIND([^"]*"[^"]*", [A-Z]*, "\([^"]*\)".*/\1/p' "$kinds" | sort -u >"$dir/screens"
while read -r screen; do
    run 0 grep -F ">$screen</a>" src/gateway/dashboard/index.html
done <"$dir/screens"

# The log messages that findings quote exist.
cat src/gateway/routes/findings/*_rules.c | tr '\n' ' ' | grep -oE 'FINDINGS_LOGGED\([^"]*("[^"]*",? *)+' |
    grep -o '"[^"]*"' | tr '"' '`' >"$dir/messages"
[ -s "$dir/messages" ] || fail "no finding quotes the log"
while read -r message; do
    run 0 grep -F "| $message |" docs/reference/log-messages.md
done <"$dir/messages"
