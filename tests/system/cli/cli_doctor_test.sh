#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh doctor and mesh log, and the findings of mesh top and the states of mesh nodes, on real nodes.
#   cli_doctor_test.sh MESH GREETER FAULTY    two shared objects with modules
. "$(dirname "$0")/../../support/lib.sh"
module="$2" faulty="$3"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh
export ASAN_OPTIONS="${ASAN_OPTIONS:-}:handle_segv=0" TSAN_OPTIONS="${TSAN_OPTIONS:-}:handle_segv=0"
# shellcheck disable=SC3045 # dash has it
ulimit -c 0

# start NAME FLAGS…: waits until the node is ready, and sets $pid.
start() {
    name="$1"
    shift
    : >"$dir/$name.out"
    "$program" run --name "$name@127.0.0.1" --listen 127.0.0.1 --module "$module" --capability hall "$@" \
        >"$dir/$name.out" 2>"$dir/$name.err" &
    pid=$!
    await grep -q ' is ready; ' "$dir/$name.out"
}
on_a() { "$program" "$@" --node a@127.0.0.1; }
finds() { on_a doctor --timeout-ms 60000 | grep -E -e "$1"; }
kill_node() {
    kill -KILL "$pid"
    wait "$pid" || true
}

run 1 on_a doctor
has_error '^mesh doctor: '
start a
start b --connect a@127.0.0.1 --wait-for 1
await finds '^0 findings on 2 nodes$'
run 0 on_a doctor --json
has_line '{"findings":[],"older":[]}'

# A stop is no finding, but a kill is. So is a setting that differs within a role.
kill "$pid"
wait "$pid"
await finds '^0 findings on 1 node$'
start b --connect a@127.0.0.1 --wait-for 1 --stuck-ms 77777 --workers 1
await finds '^1 finding on 2 nodes$'
run 1 on_a doctor
has_line 'warn: settings differ: stuck-ms'
has '^    Is [0-9]+ on a@127.0.0.1; 77777 on b@127.0.0.1\.$'
has '^    fix:  Correct the setting'
has_line '    see:  docs/runbook.md#when-settings-differ'
kill_node
await finds '^error: lost node: b@127.0.0.1$'
start b --connect a@127.0.0.1 --wait-for 1
await finds '^0 findings on 2 nodes$'
kill_node
start b --connect a@127.0.0.1 --wait-for 1
await finds '^error: restarts: b@127.0.0.1$'
run 1 on_a doctor --json
has '"kind":"restarts","level":"error","who":"b@127.0.0.1",.*"remedy":"See why it ended .*"next":"mesh nodes",.*"alert":"MeshNodeRestarting"'
await sh -c '"$1" top --once --node a@127.0.0.1 | grep -E "^restarts +b@127.0.0.1 +Has been killed"' sh "$program"
await sh -c '"$1" top --once --json --node a@127.0.0.1 | grep "\"findings\": \[{\"kind\":\"restarts\""' sh "$program"

# The next command works with the flags of the doctor.
run 1 on_a call hall Greeter door :wave
await finds '^error: crash: Greeter door$'
# shellcheck disable=SC2046 # the words of a command
run 0 on_a $(on_a doctor | grep -A 3 '^error: crash' | sed -n 's/.*next: mesh //p')
has ' warn process crashed '
run 1 on_a log nobody@127.0.0.1
await finds '^    1 message from [ab]@127.0.0.1 failed with MESH_ECRASHED in the last .*: '
run 0 on_a log
has '^[0-9-]{10}T[0-9:.]{12}Z [ab]@127.0.0.1 warn process crashed .*reason=":wave"'
run 0 sort -c -k 1,1 "$dir/out"
run 0 "$program" log b@127.0.0.1 --json
has '"node": "b@127.0.0.1", "level": "info", "message": "connected"'
! grep -q '"node": "a@' "$dir/out" || fail "mesh log NODE prints the lines of another"

# A node that stops after it has come back is not lost. One that drains after a fatal signal is.
kill "$pid"
wait "$pid"
await finds ' on 1 node$'
! finds 'lost node' || fail "a stop is taken for a loss"
start e --connect a@127.0.0.1 --wait-for 1 --module "$faulty" --capability pit
"$program" call pit Faulty bad --node e@127.0.0.1 >/dev/null 2>&1 || true
await finds '^error: lost node: e@127.0.0.1$'

# A node that does not serve is not up.
"$program" run --name f@127.0.0.1 --listen 127.0.0.1 --connect a@127.0.0.1 --wait-for 9 >/dev/null 2>&1 &
await finds '^error: not ready: f@127.0.0.1$'
"$program" run --name c@127.0.0.1 --listen 127.0.0.1 --majority-of 5 --module "$module" --capability hall >/dev/null 2>&1 &
await sh -c '"$1" nodes --node c@127.0.0.1 | grep " no_majority "' sh "$program"
await sh -c '"$1" top --once --node c@127.0.0.1 | grep "^c@127.0.0.1  *no_majority "' sh "$program"

# A lone node knows that it was killed by its file store.
start d --store "$dir/d.db"
kill_node
start d --store "$dir/d.db"
run 1 "$program" doctor --node d@127.0.0.1
has_line 'error: restarts: d@127.0.0.1'
kill "$pid"
wait "$pid"
start d --store "$dir/d.db"
run 0 "$program" doctor --node d@127.0.0.1 --timeout-ms 60000

# Two nodes with different cookies reach only the one that knows both. The missing link shows from an end of it too.
start h --cookie new --old-cookie mesh
start g --connect h@127.0.0.1 --wait-for 1

# Commands reach g, which refuses their cookie, through h. As in a pod, variables name the node and its settings.
echo 'cookie: new' >"$dir/pod.yml"
in_pod() { env -u MESH_COOKIE MESH_CONFIG="$dir/pod.yml" MESH_NAME=h@127.0.0.1 "$program" "$@"; }
run 1 in_pod doctor --timeout-ms 60000
has ' on 2 nodes$'
! grep -q 'silent node' "$dir/out" || fail "mesh doctor does not ask through the selected node"
run 0 in_pod log --timeout-ms 60000
has " g@127.0.0.1 "
run 0 in_pod check-config --quiet
run 1 in_pod log --node g@127.0.0.1

"$program" run --name i@127.0.0.1 --listen 127.0.0.1 --cookie new --connect h@127.0.0.1 --module "$module" \
    --capability hall >/dev/null 2>&1 & # never ready if g holds some of its shards
await sh -c '"$1" doctor --node g@127.0.0.1 | grep "^error: missing link: i@127.0.0.1$"' sh "$program"
