#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Validates the metrics of real nodes, the alert rules and the Grafana queries with Prometheus' promtool.
#   monitoring_test.sh MESH GREETER UNSAVABLE    the last two are modules
. "$(dirname "$0")/../../support/lib.sh"
module="$2" unsavable="$3" root="$(cd "$(dirname "$0")/../../.." && pwd)"
alerts="$root/deploy/prometheus/alerts.yml" grafana="$root/deploy/grafana/mesh.json"
command -v promtool >/dev/null || command -v apt-get >/dev/null || skip "there is no promtool"
promtool=$("$root/scripts/test/promtool.sh")
use_private_epmd
export HOME="$dir"
server="127.0.0.1:$(free_ports 1)" gateway="127.0.0.1:$(free_ports 1)" public="127.0.0.1:$(free_ports 1)"

# start NAME FLAGS…: a node in the background.
start() {
    name="$1"
    shift
    "$program" run --cookie mesh --name "$name@127.0.0.1" --connect server@127.0.0.1 --wait-for 1 "$@" \
        >"$dir/$name.log" 2>&1 &
}
# scrape ADDRESS: metrics in which promtool finds no fault, as standard output and in $dir/metrics.
scrape() {
    await curl -fsS -o "$dir/metrics" "http://$1/metrics"
    run 0 "$promtool" check metrics <"$dir/metrics"
    run 0 cat "$dir/metrics"
}

run 0 "$program" certificates 127.0.0.1 --folder "$dir" --days 100
export MESH_TLS_CERT="$dir/127.0.0.1.pem" MESH_TLS_KEY="$dir/127.0.0.1.key" MESH_TLS_CA="$dir/ca.pem"
start server --http "$server" --module "$module" --capability hall --store "$dir/store.db" --reloadable \
    --public "$public" --public-module hall:Echo=anonymous
scrape "$server"
has_line 'mesh_node_state{state="starting"} 1'
start gateway --http "$gateway" --module "$unsavable" --capability attic
await curl -fsS "http://$server/health"
await curl -fsS "http://$gateway/call/hall/Echo/1" -H 'Content-Type: application/json' -d 1
scrape "$gateway"
has '^mesh_capability_call_seconds_bucket\{capability="hall",le="\+Inf"\} [1-9]'
await sh -c "curl -s http://$server/metrics | grep '^mesh_capability_handler_seconds_count{capability=\"hall\"} [1-9]'"
await sh -c "curl -s http://$server/metrics | grep '^mesh_letters{'"
await sh -c "curl -s http://$server/metrics | grep '^mesh_largest_table_bytes{'"
run 0 curl -sS "http://$server/call/hall/Nobody/1" -H 'Content-Type: application/json' -d 1 # for a series of errors

# A loss is a finding, and only one.
doctor() { "$program" doctor --cookie mesh --node server@127.0.0.1 >"$dir/out" 2>"$dir/err" || true; }
await_discard() { await sh -c "curl -s http://$1/metrics | grep -Fx 'mesh_discarded_total{$2} 1'"; }
doctor
has ' on 2 nodes'
! grep -q 'data lost' "$dir/out" || fail "a node that has lost nothing has that finding"
run 0 curl -fsS "http://$server/cast/hall/Echo/1" -H 'Content-Type: application/json' -d 1
await_discard "$server" 'kind="cast",cause="no_handler"'
doctor
has 'Has lost a cast with the cause no_handler 1 time'
run 0 curl -fsS "http://$gateway/call/attic/Unsavable/1" -H 'Content-Type: application/json' -d 1
start heir --module "$unsavable" --capability attic
await sh -c "'$program' ring attic --cookie mesh --node gateway@127.0.0.1 | grep '^heir@'"
"$program" drain gateway@127.0.0.1 --cookie mesh 2>"$dir/err" || true # it fails, unless the join has moved the process
await_discard "$gateway" 'kind="state",cause="not_handed_over"'
doctor
has_line 'error: data lost: gateway@127.0.0.1'
has 'Has lost a state with the cause not_handed_over 1 time .* cannot save snapshot, .*Unsavable'
! grep -q 'states lost' "$dir/out" || fail "one loss has two findings"

started=$(curl -fsS "http://$server/metrics" | grep '^process_start_time_seconds')
scrape "$server"
has_line "$started" # MeshNodeRestarting counts its changes
has_line 'mesh_node_state{state="serving"} 1'
has '^mesh_call_duration_seconds\{quantile="0.99"\} '

# days_left PART: until it expires, by the last scrape.
days_left() {
    echo $((($(sed -n "s/^mesh_tls_expiry_timestamp_seconds{part=\"$1\"} //p" "$dir/metrics") - $(date +%s) - 1) / 86400))
}
[ "$(days_left certificate) $(days_left ca)" = "99 3649" ] || fail "the times of expiry are wrong"
has_line 'mesh_tls_files_refused 0'
cp -p "$dir/127.0.0.1.key" "$dir/good.key"
cp "$dir/ca.key" "$dir/127.0.0.1.key"
run 0 env MESH_TLS_KEY="$dir/good.key" "$program" nodes --cookie mesh --node server@127.0.0.1
# The TLS handshake has made the node check its files, on a thread that may finish after the handshake.
await sh -c "curl -s http://$server/metrics | grep -x 'mesh_tls_files_refused 1'"
scrape "$server"

# The alerts, their cases and Grafana use only series that a node exports, and each alert has both kinds of case.
check_rules() { /usr/bin/python3 -B "$root/tests/system/monitoring/check_rules.py" "$dir/metrics" "$1" "$2" "$grafana"; }
cases="$root/tests/system/monitoring/alerts_test.yml"
run 0 check_rules "$alerts" "$cases"
sed 's/le="1.07374182"/le="1"/; s/{kind=/{sort=/; s/mesh_stuck_total/mesh_stuck/' "$alerts" >"$dir/wrong.yml"
sed '/exp_samples: \[\]/d' "$cases" >"$dir/one_side.yml"
run 1 check_rules "$dir/wrong.yml" "$dir/one_side.yml"
has '^MeshCallsSlow: .* has no le="1"$'
has_line 'MeshDeadLetters: mesh_letters has no label sort'
has_line 'MeshHandlerStuck: no node exports mesh_stuck'
has '^MeshNodeDown: no case has it silent'

# The alert and both panels list exactly the exempt causes, and the runbook has a remedy for each of the others.
causes() { sed -n "s/^DISCARD([A-Z_]*, \"\(.*\)\", .*, $1)$/\1/p" "$root/src/actor/runtime/process/discard.def"; }
exempt=$(causes NO_LOSS | paste -sd '|')
run 0 grep -F "cause!~\"$exempt\"" "$alerts"
run 0 grep -F "cause!~\\\"$exempt\\\"" "$grafana"
run 0 grep -F "cause=~\\\"$exempt\\\"" "$grafana"
run 0 sed -n '/^### MeshDataLost/,/^### /s/^| [^a-z]\([a-z_]*\). |.*/\1/p' "$root/docs/runbook.md"
[ "$(cat "$dir/out")" = "$(causes '\(ENDING_\)*LOSS')" ] || fail "the runbook lists other causes than those of losses"

anchor() { echo "$1" | tr '[:upper:]' '[:lower:]'; }

# Each alert fires when it should, and has its section in the runbook, to which its own annotation links.
run 0 "$promtool" test rules "$cases"
sed -n 's/.*- alert: //p' "$alerts" >"$dir/alerts"
while read -r alert; do
    record alert "$alert"
    run 0 grep -x "### $alert" "$root/docs/runbook.md"
    run 0 sed -n "/- alert: $alert\$/,/- alert: /s/^ *runbook: //p" "$alerts"
    has_line "docs/runbook.md#$(anchor "$alert")"
    run 0 grep -F "[$alert](runbook.md#$(anchor "$alert"))" "$root/docs/monitoring.md"
done <"$dir/alerts"

# The rules of releases 0.2 and 0.3 link to docs/monitoring.md, which must lead on to the runbook.
for alert in MeshCallsFailing MeshCallsSlow MeshCertificateExpired MeshCertificateExpiring MeshCertificateRefused \
    MeshClusterSplit MeshDeadLetters MeshFilesRunningOut MeshHandlerStuck MeshIdQuarantined MeshLeaseExpired \
    MeshLettersStuck MeshNodeDown MeshNodeExcluded MeshNodeNotServing MeshNodeRefused MeshNoMajority \
    MeshProcessesCrashing MeshSpansDropped MeshStateLost MeshStoreFailing MeshStoreStalled MeshStoreUnreachable; do
    id=$(anchor "$alert")
    run 0 grep -F "<a id=\"$id\"></a>[$alert](runbook.md#$id)" "$root/docs/monitoring.md"
    run 0 grep -x "### $alert" "$root/docs/runbook.md"
done

# Grafana's queries are PromQL.
perl -MJSON::PP -0777 -ne '
    s/\$__rate_interval/5m/g;
    @rules = map { {record => "query" . $n++, expr => $_->{expr}} } map { @{$_->{targets}} } @{decode_json($_)->{panels}};
    print encode_json({groups => [{name => "grafana", rules => \@rules}]})' "$grafana" >"$dir/queries.yml"
run 0 "$promtool" check rules "$dir/queries.yml"
has 'SUCCESS: [1-9][0-9]+ rules found'
