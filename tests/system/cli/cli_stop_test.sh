#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# mesh run answers the calls that are pending when a signal stops it or a handler segfaults, and resumes after a shortage
# of descriptors.
#   cli_stop_test.sh MESH MODULE FAULTY    MODULE: slow.c; FAULTY: faulty.c
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
faulty="$3"

export HOME="$dir"
http="127.0.0.1:$(free_ports 1)"
start_epmd

# start LOG FLAGS…: a node that is ready; its pid in $node.
start() {
    log="$dir/$1"
    shift
    MESH_DRAIN_MS=100000 "$program" run --module "$module" "$@" >"$log.out" 2>"$log.err" &
    node=$!
    await grep -q 'is ready' "$log.out"
}
# begin_call CASE: a call by HTTP that has arrived, and is pending until the file CASE exists; its pid in $caller.
begin_call() {
    curl -sS --max-time 100 -H 'Content-Type: application/json' -H 'Mesh-Timeout-Ms: 100000' -d "\"$dir/$1\"" \
        "http://$http/call/hall/Slow/$1" >"$dir/$1.reply" &
    caller=$!
    await test -e "$dir/$1.$1"
}
# end_call CASE PATTERN [CODE]: the caller ends, the node ends with 0 or CODE, and the reply is like the pattern.
end_call() {
    wait "$caller" || fail "$1: the caller ended with $?"
    cp "$dir/$1.reply" "$dir/out"
    has "$2"
    code=0
    wait "$node" || code=$?
    [ "$code" = "${3:-0}" ] || fail "$1: the node ended with $code"
}
refuses_new_calls() {
    curl -s --max-time 100 "http://$http/stats" | grep -q MESH_ESTOPPING
}

# The process runs on a node without a cluster, …
start alone --http "$http" --capability hall
begin_call alone
kill -HUP "$node"
await refuses_new_calls
touch "$dir/alone"
end_call alone '^":done"$'

# … or on another node.
start holder --name holder@127.0.0.1 --cookie mesh --capability hall
holder=$node
start front --name front@127.0.0.1 --cookie mesh --http "$http" --connect holder@127.0.0.1 --wait-for 1
await "$program" ring hall --node front@127.0.0.1 --cookie mesh
begin_call forwarded
kill -TERM "$node"
# A proxy tries another node only after a refused connection.
refuses_connections() {
    curl -s --max-time 100 "http://$http/live"
    [ $? = 7 ]
}
await refuses_connections
touch "$dir/forwarded"
end_call forwarded '^":done"$'

# A handler segfaults: its caller gets the signal's name, and a call to another node gets its reply.
# crash_by_http: calls the faulty module.
crash_by_http() {
    run 0 curl -sS --max-time 100 -H 'Content-Type: application/json' -d 1 "http://$http/call/pit/Faulty/x"
    has 'MESH_ECRASHED.*SIGSEGV'
}
await_segfault() {
    code=0
    wait "$node" || code=$?
    [ "$code" = 139 ] || fail "the node that crashed ended with $code"
}
start crasher --name crasher@127.0.0.1 --cookie mesh --http "$http" --connect holder@127.0.0.1 --wait-for 1 \
    --module "$faulty" --capability pit
prlimit --pid "$node" --core=0
await "$program" ring hall --node crasher@127.0.0.1 --cookie mesh
begin_call crashed
crash_by_http
touch "$dir/crashed"
wait "$caller" || fail "the caller of the other node ended with $?"
grep -qx '":done"' "$dir/crashed.reply" || fail "$(cat "$dir/crashed.reply")"
await_segfault
start lone --http "$http" --module "$faulty" --capability pit
prlimit --pid "$node" --core=0
crash_by_http
await_segfault

# The call has come by rpc.
start relay --name relay@127.0.0.1 --cookie mesh --connect holder@127.0.0.1 --wait-for 1
await "$program" ring hall --node relay@127.0.0.1 --cookie mesh
"$program" call hall Slow rpc "\"$dir/rpc\"" --node relay@127.0.0.1 --cookie mesh --timeout-ms 100000 \
    >"$dir/rpc.reply" &
caller=$!
await test -e "$dir/rpc.rpc"
kill -TERM "$node"
refuses_rpc() {
    "$program" call hall Slow new "\"$dir\"" --node relay@127.0.0.1 --cookie mesh 2>&1 | grep -q stopping
}
await refuses_rpc
touch "$dir/rpc"
end_call rpc ':done'

# The node that holds the process stops, and no other can take it.
start front2 --name front2@127.0.0.1 --cookie mesh --http "$http" --connect holder@127.0.0.1 --wait-for 1
front=$node
await "$program" ring hall --node front2@127.0.0.1 --cookie mesh
begin_call held
node=$holder
kill -TERM "$node"
has_left() {
    ! "$program" call hall Slow new "\"$dir\"" --node front2@127.0.0.1 --cookie mesh
}
await has_left
touch "$dir/held"
end_call held '^":done"$'
kill -TERM "$front"
wait "$front" || fail "the front node ended with $?"

# A call without a reply delays the stop by --drain-ms only, and fails it.
start late --http "$http" --capability hall --drain-ms 300
begin_call late
kill -TERM "$node"
end_call late 'MESH_E' 1
grep -qF '1 HTTP calls have no reply after 300 ms (--drain-ms)' "$dir/late.err" || fail "$(cat "$dir/late.err")"

# Without descriptors a client waits, the log names the limit, and the node recovers although a connection stays open.
start short --http "$http" --capability hall
begin_call short
prlimit --pid "$node" --nofile=3:
curl -sS --max-time 100 "http://$http/live" >"$dir/out" &
client=$!
await grep -q 'ERROR cannot accept HTTP connections .*the limit on open files is 3 ' "$dir/short.err"
record 'log error' 'cannot accept HTTP connections' # the node cannot open the file of signals
prlimit --pid "$node" --nofile=1000:
wait "$client" || fail "the waiting client ended with $?"
has_line '{"status":"alive"}'
touch "$dir/short"
kill -TERM "$node"
end_call short '^":done"$'

# A shell runs no destructors under a handler that is stuck.
mkfifo "$dir/stuck.x" "$dir/script"
"$program" shell --module "$module" --capability hall --drain-ms 100 --log-level warn <"$dir/script" 2>"$dir/stuck.err" &
shell=$!
exec 3>"$dir/script"
echo "Mesh.call(%Mesh.Request{module: Slow, id: \"x\", payload: \"$dir/stuck\", capability: :hall})" >&3
await grep -q 'handler is stuck' "$dir/stuck.err"
kill -TERM "$shell"
run 1 wait "$shell"
grep -q 'cannot stop the node' "$dir/stuck.err" || fail "$(cat "$dir/stuck.err")"

# A second signal ends a node whose start is stuck in the constructor of a module.
SLOW_HANGS_AT_LOAD=1 "$program" run --module "$module" 2>"$dir/loading.err" &
node=$!
await grep -q 'hangs at load' "$dir/loading.err"
has_ended() { ! kill -TERM "$node" || grep -q '^State:.Z' "/proc/$node/status"; }
await has_ended
run 143 wait "$node"

# A signal ends a dashboard that is still connecting.
start frozen --name frozen@127.0.0.1 --cookie mesh
kill -STOP "$node"
"$program" dashboard --node frozen@127.0.0.1 --cookie mesh --timeout-ms 100000 &
dashboard=$!
await grep -q '^Threads:.[2-9]' "/proc/$dashboard/status"
kill -TERM "$dashboard"
run 143 wait "$dashboard"
