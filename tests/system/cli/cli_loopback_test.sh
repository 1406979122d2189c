#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests nodes and commands on a machine whose loopback interface is down, has only IPv6, or has nodes at other addresses
# than 127.0.0.1. It runs in a network namespace of its own.
#   cli_loopback_test.sh MESH
PATH="$PATH:/usr/sbin"
if [ "${2-}" != inside ] && unshare --map-root-user --net ip link set lo up; then
    exec unshare --map-root-user --net "$0" "$1" inside
fi
. "$(dirname "$0")/../../support/lib.sh"
[ "${2-}" = inside ] || skip "cannot create a network namespace"
unset ERL_EPMD_PORT ERL_EPMD_ADDRESS
export MESH_COOKIE=long-enough-for-a-network
cd "$dir" || exit
pids=""

stop_all() {
    for pid in $pids; do
        kill "$pid"
        wait "$pid" || true
    done
    pids=""
}
at_exit ERL_EPMD_PORT=4369 # for end_epmd: in this namespace, the default port is the test's own

# A node that reports that it waits for its peers is still starting.
has_failed() {
    grep '^mesh ' "$1" | grep -v '^mesh run: waiting '
}

is_started() {
    grep -qE 'is ready|epmd listening' "$1" || has_failed "$1" >/dev/null
}

# start LOG ARGUMENT…: a node or an epmd in the background.
start() {
    log="$1"
    shift
    : >"$log"
    "$program" "$@" >"$log" 2>&1 &
    pids="$! $pids"
    await is_started "$log"
    ! has_failed "$log" || fail "$log does not start"
}

# ---- Loopback is down. The node has its own epmd, for peers on other machines.

start a.log run --name a@10.9.0.1
run 1 "$program" run --name b@10.9.0.1
has_error 'cannot register with epmd, port 4369: this machine has no loopback address'
run 1 "$program" nodes
has_error '^mesh nodes: this machine has no loopback address, so its nodes cannot be reached from it'
ip link set lo up
run 0 "$program" nodes
has '^a@10\.9\.0\.1 '
stop_all

# ---- Other addresses of 127.0.0.0/8

start epmd.log epmd
start a.log run --name a@127.0.0.2
run 0 "$program" nodes
has '^a@127\.0\.0\.2 '
run 0 "$program" nodes --node a
has '^a@127\.0\.0\.2 '
run 1 "$program" nodes --cookie other
has_error '^mesh nodes: no local Mesh C node accepts this cookie; epmd lists a;'
run 0 "$program" certificates 127.0.0.2
run 1 "$program" nodes --tls-cert 127.0.0.2.pem --tls-key 127.0.0.2.key --tls-ca ca.pem
has_error '^mesh nodes: no local Mesh C node can be queried; epmd lists a;'
has_error '^cannot connect to a@127\.0\.0\.2: this node requires TLS, but the peer does not use it; .*allow-plain'
! grep -qi cookie err || fail "the cookie is blamed"
stop_all

# An epmd on 127.0.0.1 alone cannot be asked for a node at another address.
start epmd.log epmd --address 127.0.0.1
start a.log run --name a@127.0.0.2
run 1 "$program" nodes
has_error '^a was not reached at any address of this machine; cannot connect to '
! grep -qi cookie err || fail "the cookie is blamed"
stop_all

# ---- IPv6 only

ip address del 127.0.0.1/8 dev lo
ip address add fd00::1/128 dev lo || skip "there is no IPv6"
start epmd.log epmd --address fd00::1
start a.log run --name a@::1 --local-epmd
start b.log run --name b@::1 --local-epmd --wait-for 1
run 0 "$program" nodes
has '^a@::1 '
has '^b@::1 +c +up '
echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind # in this namespace, a bind to 127.0.0.1 now succeeds in vain
"$program" dashboard >dashboard.log 2>&1 &
pids="$! $pids"
await grep -q . dashboard.log
run 0 grep -F 'a@::1: http://[::1]:' dashboard.log
