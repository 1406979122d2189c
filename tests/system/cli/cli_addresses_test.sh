#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that a node notices a peer's kill by its refusing port, and not only by its silence, when the peer has dialled
# from another address than it listens on. It runs in namespaces of its own, with a hosts file of its own.
#   cli_addresses_test.sh MESH
PATH="$PATH:/usr/sbin"
if [ "${2-}" != inside ] && unshare --map-root-user --net --mount ip link set lo up; then
    exec unshare --map-root-user --net --mount "$0" "$1" inside
fi
. "$(dirname "$0")/../../support/lib.sh"
[ "${2-}" = inside ] || skip "cannot create a network namespace"
export MESH_COOKIE=long-enough-for-a-network
cd "$dir" || exit
ip link set lo up
printf '127.0.0.4 several.test\n127.0.0.5 several.test\n127.0.0.6 several.test\n' >hosts
echo 'multi on' >host.conf
echo 'hosts: files' >nsswitch.conf
mount --bind hosts /etc/hosts
mount --bind nsswitch.conf /etc/nsswitch.conf
export RESOLV_HOST_CONF="$dir/host.conf"

# start NAME ADDRESS FLAG…: a node on the port that all have. Sets $pid; the log of a@HOST is a.log.
start() {
    name="$1" address="$2" log="${1%@*}.log"
    shift 2
    : >"$log"
    "$program" run --name "$name" --listen "$address" --no-epmd --port 4370 --workers 1 --log-level debug "$@" \
        >"$log" 2>&1 &
    pid=$!
    await grep -q 'is ready' "$log"
}

end() {
    kill -KILL "$@"
    wait "$@" || true
} 2>/dev/null

# logs PATTERN: waits for a line in the log of a.
logs() {
    await grep -qE "$1" a.log
    cp a.log err
}

# notices_kill NAME PID
notices_kill() {
    end "$2"
    logs " disconnected peer=$1 "
    has_error " disconnected peer=$1 .*(closed the connection|connection broke)"
}

# finds NAME ADDRESS FLAG…: that node dials a, which must find it at the address.
finds() {
    start "$@" --connect "$a"
    logs "peer address confirmed peer=$1 address=$2\$"
    notices_kill "$1" "$pid"
    ! grep -E 'WARN|ERROR' "$log" || fail "the check has disturbed $1"
}

# Every connection within 127.0.0.0/8 comes from 127.0.0.1.
a=a@127.0.0.2
start "$a" 127.0.0.2
first=$pid
finds b@127.0.0.3 127.0.0.3

# The side that has dialled needs no search.
start b@127.0.0.3 127.0.0.3
second=$pid
end "$first"
start "$a" 127.0.0.2 --connect b@127.0.0.3 --wait-for 1
first=$pid
notices_kill b@127.0.0.3 "$second"

# Other nodes have the same port at the source address, and at the first address of the name.
start source@127.0.0.1 127.0.0.1
source=$pid
start other@127.0.0.4 127.0.0.4
other=$pid
finds c@several.test 127.0.0.5

# A name that does not resolve leaves only the source address.
start d@unknown.test 127.0.0.7 --connect "$a"
logs 'INFO peer cannot be dialled back peer=d@unknown.test port=4370$'
! grep -E 'WARN|ERROR' source.log other.log || fail "a check has disturbed another node"
end "$source" "$other" "$pid"

# The name has the source address, but the peer listens elsewhere.
start astray@127.0.0.1 127.0.0.8 --connect "$a"
logs 'INFO peer cannot be dialled back peer=astray@127.0.0.1 port=4370$'
end "$pid"

# A peer that listens on all addresses is found at the source address, whatever its name.
end "$first"
"$program" epmd >epmd.log 2>&1 &
await test -s epmd.log
: >a.log
"$program" run --name "$a" --workers 1 --log-level debug >a.log 2>&1 &
first=$!
logs 'is ready'
"$program" run --name e@unknown.test --workers 1 --connect "$a" >e.log 2>&1 &
logs 'peer address confirmed peer=e@unknown.test address=127.0.0.1$'
notices_kill e@unknown.test $!
end "$first"

run 0 "$program" certificates 127.0.0.2 127.0.0.3
start "$a" 127.0.0.2 --tls-ca ca.pem --tls-cert 127.0.0.2.pem --tls-key 127.0.0.2.key
first=$pid
finds f@127.0.0.3 127.0.0.3 --tls-ca ca.pem --tls-cert 127.0.0.3.pem --tls-key 127.0.0.3.key
end "$first"

ip address add fd00::3/128 dev lo nodad || skip "there is no IPv6"
start "$a" 127.0.0.2
finds g@fd00::3 fd00::3
