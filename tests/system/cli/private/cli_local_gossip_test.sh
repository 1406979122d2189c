#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that nodes on localhost find each other by gossip, even with a short cookie, but neither hear another machine
# nor are heard there. Both machines are network namespaces of its own.
#   cli_local_gossip_test.sh MESH
PATH="$PATH:/usr/sbin"
if [ "${2-}" != inside ] && unshare --map-root-user --net ip link add type veth; then
    exec unshare --map-root-user --net "$0" "$1" inside
fi
. "$(dirname "$0")/../../../support/lib.sh"
[ "${2-}" = inside ] || skip "cannot create a network namespace with a veth link"
unset ERL_EPMD_PORT ERL_EPMD_ADDRESS
cd "$dir" || exit

ip link set lo up
"$program" epmd >epmd.log 2>&1 &
unshare --net sh -c 'ip link set lo up && exec "$0" epmd' "$program" >far-epmd.log 2>&1 &
far="nsenter --net=/proc/$!/ns/net"
await grep -q 'epmd listening' epmd.log
await grep -q 'epmd listening' far-epmd.log
ip link add lan type veth peer name lan netns $!
connect='ip address add "$0/24" dev lan && ip link set lan up && ip route add default dev lan'
sh -c "$connect" 10.0.0.1
$far sh -c "$connect" 10.0.0.2
await sh -c 'ip link show lan | grep "state UP"'

# start PREFIX NAME COOKIE [FLAG]: runs a node with the flags in $gossip until it is ready. The log of a@HOST is a.log.
# shellcheck disable=SC2086 # lists of words
start() {
    : >"${2%@*}.log"
    $1 "$program" run --name "$2" --cookie "$3" --workers 1 $gossip ${4-} >"${2%@*}.log" 2>&1 &
    pids="$pids $!"
    await grep -q 'is ready' "${2%@*}.log"
}

# stays_local FLAG…: both machines hear the last node. By then, each would have heard the other's earlier nodes.
# shellcheck disable=SC2086 # a list of pids
stays_local() {
    gossip="--gossip $*" pids=""
    start "" a@localhost mesh
    start "$far" far@10.0.0.2 the-cookie-of-the-far-machine
    start "" b@localhost mesh
    await grep -q ' connected peer=b@localhost' a.log
    start "" last@10.0.0.1 the-cookie-of-a-third-cluster --listen=127.0.0.1 # as behind a proxy
    await grep -q 'cannot connect to node peer=last@' a.log
    await grep -q 'cannot connect to node peer=last@' far.log
    await grep -q 'cannot connect to node peer=far@' last.log
    ! grep 'peer=far@' a.log || fail "a node on localhost has dialled another machine"
    ! grep '@localhost' far.log || fail "another machine has heard a node on localhost"
    kill $pids
    wait $pids
}

stays_local
echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind # as on a machine with keepalived
stays_local --gossip-broadcast-only --gossip-multicast-addr 10.0.0.255
