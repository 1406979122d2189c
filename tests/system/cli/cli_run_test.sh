#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh run: discovery, a node that leaves and rejoins, and invalid settings.
#   cli_run_test.sh MESH MODULE    MODULE: a shared object with modules
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
node_port=$(free_ports 1) # for two nodes without epmd
export HOME="$dir"

# start NAME FLAGS…: a node in the background; its pid in $pid.
start() {
    name="$1"
    shift
    : >"$dir/$name.out" # what an earlier one of this name has said is not waited for
    "$program" run --cookie mesh "$@" >"$dir/$name.out" 2>"$dir/$name.err" &
    pid=$!
}
# stop PID: SIGTERM, and it ends with 0.
stop() {
    kill -TERM "$1"
    code=0
    wait "$1" || code=$?
    [ "$code" = 0 ] || fail "exit code $code after SIGTERM"
}

# One that waits says so, and is stopped as others.
start w --name w@127.0.0.1 --listen 127.0.0.1 --wait-for 2
await grep -qx 'mesh run: waiting for a connection to 2 nodes (--wait-for)' "$dir/w.err"
stop "$pid"

# The log has the settings that were given, without secrets, and both ends of a stop.
run 0 cut -d ' ' -f 2- "$dir/w.err"
has '^INFO node starting version=[0-9.]+ pid='"$pid\$"
has '^INFO settings name=w@127.0.0.1 cookie="\(not shown\)" wait-for=2 listen=127.0.0.1( workers=[0-9]+)?$'
has_line 'INFO node stopping signal=SIGTERM'
tail -n 1 "$dir/out" | grep -qE '^INFO node stopped after_ms=[0-9]+ exit_code=0$' || fail "the stop has no end"
start p --public "127.0.0.1:$node_port" --public-hook /unguessable=hall:Greeter:a
await grep -q 'is ready' "$dir/p.out"
stop "$pid"
grep -qF 'public-hooks="(not shown)"' "$dir/p.err" || fail "the path of a hook is logged"
start q --log-level warn
await grep -q 'is ready' "$dir/q.out"
stop "$pid"
[ ! -s "$dir/q.err" ] || fail "the level is ignored"

# One whose name leads elsewhere says so, too.
start f --name f@192.0.2.1 --listen 127.0.0.1
await grep -qx 'mesh run: other nodes may be unable to reach f@192.0.2.1: its host is not an address of this machine' "$dir/f.err"
stop "$pid"

# Three that connect by a list. Each serves when the others are there.
for n in a b c; do
    start "$n" --name "$n@127.0.0.1" --listen 127.0.0.1 --connect a@127.0.0.1 --connect b@127.0.0.1 --connect c@127.0.0.1 \
        --wait-for 2 --module "$module" --capability hall --log-level debug
    eval "pid_$n=$pid"
done
for n in a b c; do
    await grep -qx "$n@127.0.0.1 is ready; connected to 2 nodes, 1 capabilities known" "$dir/$n.out"
done
# shellcheck disable=SC2154 # pid_a, pid_b, pid_c: by eval
{
    stop "$pid_b"
    await grep -q 'INFO disconnected peer=b@127.0.0.1' "$dir/c.err"
    # The absence of a node that has stopped is no cause for a warning, but that of a killed one is.
    logged_since_loss() { tac "$dir/c.err" | sed '/INFO disconnected/q' | grep -q "$1"; }
    await logged_since_loss 'DEBUG cannot connect to node peer=b@'
    ! logged_since_loss 'WARN cannot connect' || fail "a warning about a stopped node"
    start b --name b@127.0.0.1 --listen 127.0.0.1 --connect a@127.0.0.1 --connect c@127.0.0.1 --wait-for 2 \
        --capability hall,shards=64
    await grep -q 'is ready; connected to 2 nodes' "$dir/b.out"
    await grep -qF 'ERROR capability settings differ between nodes capability=hall number=4096 text="this node differs' \
        "$dir/b.err"
    await grep -qF 'ERROR capability settings differ between nodes peer=b@127.0.0.1 capability=hall' "$dir/c.err"
    kill -KILL "$pid"
    await logged_since_loss 'WARN cannot connect to node peer=b@'
    stop "$pid_a" # it was the epmd of the others
    stop "$pid_c"
}

# Two nodes with the given flags find each other by gossip alone.
find_by_gossip() {
    for n in game chat; do
        # shellcheck disable=SC2086 # several flags
        start "$n" --name "$n@127.0.0.1" --listen 127.0.0.1 --module "$module" --capability "$n" --wait-for 1 \
            --gossip --gossip-multicast-if 127.0.0.1 --gossip-port "$node_port" $1
        eval "pid_$n=$pid"
        shift
    done
    for n in game chat; do
        await grep -qx "$n@127.0.0.1 is ready; connected to 1 nodes, [12] capabilities known" "$dir/$n.out"
    done
    # shellcheck disable=SC2154 # pid_game, pid_chat: by eval
    {
        stop "$pid_game"
        stop "$pid_chat"
    }
}
find_by_gossip "" ""
find_by_gossip "--gossip-secret new --gossip-old-secret old" "--gossip-secret old"

# A terminal that is closed ends a node in order, and so do two signals that come together. systemd is told.
perl -MSocket -e 'socket($s, AF_UNIX, SOCK_DGRAM, 0) && bind($s, sockaddr_un($ARGV[0])) or die $!; $| = 1;
    alarm 100; for (1, 2) { recv($s, $m, 99, 0); print "$m\n" }' "$dir/notify" >"$dir/told" &
await test -S "$dir/notify"
NOTIFY_SOCKET="$dir/notify"
export NOTIFY_SOCKET
start h --name h@127.0.0.1 --listen 127.0.0.1
unset NOTIFY_SOCKET
await grep -q 'is ready' "$dir/h.out"
await grep -qx READY=1 "$dir/told"
for signal in STOP HUP TERM CONT; do # frozen, so that it cannot exit before the second signal
    kill -"$signal" "$pid"
done
code=0
wait "$pid" || code=$?
[ "$code" = 0 ] || fail "exit code $code after SIGHUP and SIGTERM"
await grep -qx STOPPING=1 "$dir/told"
grep -q 'INFO node stopping signal=SIGHUP$' "$dir/h.err" || fail "the log does not name the signal"

# Without an epmd: the same port on two addresses, and settings from a file.
printf 'name: d@127.0.0.2\ncookie: mesh\nlisten: 127.0.0.2\nno-epmd: true\nport: %s\nmodules: [%s]\n' \
    "$node_port" "$module" >"$dir/d.yml"
printf 'capabilities: [hall]\nconnect: [e@127.0.0.3]\nwait-for: 1\n' >>"$dir/d.yml"
"$program" run --config "$dir/d.yml" >"$dir/d.out" 2>"$dir/d.err" &
d=$!
start e --name e@127.0.0.3 --listen 127.0.0.3 --no-epmd --port "$node_port" --connect d@127.0.0.2 --wait-for 1
await grep -q 'd@127.0.0.2 is ready; connected to 1 nodes' "$dir/d.out"
run 1 "$program" call hall Greeter door "[$(seq -s , 1001 1200)]" --config "$dir/d.yml"
has_error '1199, 1200\]' # a long reason of a crash is not cut
run 1 "$program" drain f --config "$dir/d.yml"
run 0 "$program" drain d@127.0.0.2 --force --config "$dir/d.yml"
run 0 "$program" drain d@127.0.0.2 --undo --config "$dir/d.yml"
run 0 cut -d ' ' -f 2- "$dir/d.err"
has_line 'INFO drain started by operator'
has_line 'INFO drain cancelled by operator'
stop "$pid"
stop "$d"

# Without an epmd, a name without a host reaches whichever node has the port. Only the named node is accepted.
start f --name f@127.0.0.1 --listen 127.0.0.1 --no-epmd --port "$node_port"
for command in 'drain g' 'drain ff' 'log g' 'reload g' 'nodes --node g' 'forget hall Greeter a --node g'; do
    # shellcheck disable=SC2086 # several words
    run 1 "$program" $command --cookie mesh --no-epmd --port "$node_port"
    has_error 'cannot connect to (g|ff)@'
done
run 0 "$program" nodes --node f --cookie mesh --no-epmd --port "$node_port"
stop "$pid"

# What is refused, and how.
run 2 "$program" run --name a@127.0.0.1 --cookie mesh --wait-fro 2
has_error 'did you mean --wait-for'
run 2 "$program" run word
run 2 "$program" run --capability hall --gossip
has_error '^mesh run: --gossip: requires name or sname: an unnamed node cannot join a cluster$'
printf 'cookie: mesh\nlisten: here\n' >"$dir/bad.yml"
run 2 "$program" run --config "$dir/bad.yml" --name a@127.0.0.1
has_error "^$dir/bad.yml:2: listen: expected an IPv4 or IPv6 address, got \"here\"\$"
run 1 "$program" run --name a@127.0.0.1 --cookie long-enough-for-a-network --listen 192.0.2.1 --port 9000
has_error '^mesh run: cannot listen on 192\.0\.2\.1 port 9000: address not available$'
printf 'connect: [a@127.0.0.1]\n' >"$dir/bad.yml"
run 2 "$program" run --config "$dir/bad.yml"
has_error "^$dir/bad.yml:1: connect: requires name or sname"
run 1 "$program" run --module "$dir/nothing.so"
has_error "^mesh run: $dir/nothing.so: "
printf 'name: a@127.0.0.1\nwieght: 2\n' >"$dir/bad.yml"
run 2 "$program" run --config "$dir/bad.yml"
has_error "^$dir/bad.yml:2: "
printf 'mesh' >"$dir/cookie"
chmod 644 "$dir/cookie"
run 2 "$program" run --name a@127.0.0.1 --cookie-file "$dir/cookie"
has_error 'chmod 400'
run 2 "$program" run --name a@127.0.0.1 --cookie mesh --gossip --gossip-if-addr 192.0.2.1
has_error 'if_addr'
run 2 "$program" run --name a@127.0.0.1 --cookie mesh --no-epmd
has_error '^mesh run: --no-epmd: requires port$'
