#!/bin/sh
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh, which sets program and dir; backquotes are Markdown
# Tests check.sh with a small manual and made-up records.
#   check_test.sh CHECK
. "$(dirname "$0")/../../support/lib.sh"
pages=$dir/docs/reference
mkdir -p "$pages" "$dir/deploy/prometheus" "$dir/tests/project/signals"
exceptions="$dir/tests/project/signals/exceptions.txt"
cat >"$pages/errors.md" <<'END'
| error | cause and remedy |
|---|---|
| `MESH_EBUSY` | See `why`. |

## Export and import

| message | cause and remedy |
|---|---|
| `the export had N records`, `the import of … (all) failed` | Repeat it. |
END
: >"$pages/hazards.md"
cat >"$pages/log-messages.md" <<'END'
| message | level | meaning and remedy |
|---|---|---|
| `connected` | info | See `peer`. |

| why | remedy |
|---|---|
| `timed out`, `TLS failed` | Wait. |
END
printf '%s\n' '| state | meaning |' '|---|---|' '| `draining` | It stops. |' >"$pages/health.md"
printf '%s\n' '| limit | value |' '|---|---|' '| `timers` | 4 |' '| `socket_rate` | 100 |' \
    '| HTTP: one body | 1 MiB |' >"$pages/limits.md"
echo '      - alert: MeshNodeDown' >"$dir/deploy/prometheus/alerts.yml"
printf '%s\t%s\n' error MESH_EBUSY transfer 'line 4: the export had 12 records, but' \
    transfer 'the import of "a" (all) failed' 'log info' connected reason 'timed out' reason 'TLS failed' \
    health draining alert MeshNodeDown recovery timers recovery 'one body' recovery socket_rate >"$dir/all"
echo '# none' >"$exceptions"

# check EXIT-CODE SED-SCRIPT: checks the complete records after that edit.
check() {
    sed "$2" "$dir/all" >"$dir/records"
    run "$1" "$program" "$dir/records" "$dir"
}

check 0 ''
has_line '11 signals are documented: 11 provoked, 0 excepted, 0 missing'
for line in 1 2 3 4 5 6 7 8 9 10 11; do
    check 1 "${line}d"
    has ' 1 missing$'
done
check 1 d
has ' 11 missing$'

# Another level, kind or text does not count.
for edit in 's/log info/log debug/' 's/log info/reason/' 's/connected/disconnected/'; do
    check 1 "$edit"
    has_line 'not provoked: log info: connected'
done
check 1 's/12 records/no records/'

# A skipped test excuses missing signals, but no invalid exception.
skipping='s/^alert.*/skipped\tthere is no promtool/'
check 77 "$skipping"
has '^skipped: .* there is no promtool$'
check 0 '$a skipped\tthere is no nginx'
printf 'alert\tMeshGone\tIt is hard.\n' >"$exceptions"
check 1 "$skipping"
has_line 'exception for an undocumented signal: alert: MeshGone'

printf 'reason\tTLS failed\tIt is hard.\n' >"$exceptions"
check 0 '/TLS/d'
has ' 10 provoked, 1 excepted, 0 missing$'
printf 'reason\tTLS failed\n' >"$exceptions"
check 1 ''
has_line 'exception without a reason: reason: TLS failed'

# A manual that it cannot read fails the check.
: >"$exceptions"
sed -i 's/^| why | remedy/| text | remedy/' "$pages/log-messages.md"
check 1 ''
has_error 'unknown kind of table'
: >"$pages/log-messages.md"
check 1 ''
has 'finds no signal'
