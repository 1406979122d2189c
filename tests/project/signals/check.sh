#!/bin/sh
# Fails for each documented signal that a test run has not emitted, unless exceptions.txt has it.
#   check.sh [RECORDS [ROOT]]    RECORDS: default build/signals.tsv, which the last `make test-all` has left
#
# Tests append lines "KIND<tab>TEXT" to the file that MESH_TEST_SIGNALS names:
#   log LEVEL   a log message that has reached a sink (observer.c, logged.c)
#   reason      its field `why` or `reason`
#   error       an error that a caller has received (assert_error in record.h)
#   transfer    the text with which an export or import has failed
#   health      a state that /health has answered
#   alert       an alert that has fired in `promtool test rules`
#   recovery    a limit after which service has resumed (record_recovery in tests/support/limits.h)
#   skipped     why a test could not run (skip in tests/support/lib.sh). Missing signals then give status 77.
set -eu
export LC_ALL=C
here=$(dirname "$0")
root=${2:-$here/../../..}
pages=$root/docs/reference
documented=$(mktemp)
trap 'rm -f "$documented"' EXIT
awk -f "$here/documented.awk" "$pages/errors.md" "$pages/log-messages.md" "$pages/limits.md" "$pages/health.md" \
    "$pages/hazards.md" "$root/deploy/prometheus/alerts.yml" >"$documented"
# A table that is no longer recognized must not pass as having nothing to check.
for kind in log reason error transfer health alert recovery; do
    grep -q "^$kind" "$documented" || {
        echo "documented.awk finds no signal of the kind $kind"
        exit 1
    }
done
awk -f "$here/check.awk" "$documented" "$root/tests/project/signals/exceptions.txt" "${1:-$root/build/signals.tsv}"
