#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh run with DNS discovery as in Kubernetes: nodes are named by address, share one port and use no epmd.
# Connected nodes must stay connected while records appear, disappear and fail to resolve.
#   cli_dns_test.sh MESH MODULE    MODULE: a shared object with the module Greeter
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
PATH="$PATH:/usr/sbin"

ports=$(free_ports 3)
read -r dns_port mesh_port http_port <<END
$ports
END
HOME="$dir"
export HOME
cookie=mesh

serve() {
    dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts --pid-file --listen-address=127.0.0.1 \
        --bind-interfaces --log-facility=/dev/null --user="$(id -un)" --port="$dns_port" --addn-hosts="$dir/hosts" \
        "$@" 2>"$dir/dns.err" &
    dns=$!
}

# start ADDRESS FLAGS…: the node game@ADDRESS, in the background.
start() {
    address="$1"
    shift
    "$program" run --name "game@$address" --cookie "$cookie" --listen "$address" --no-epmd --port "$mesh_port" \
        --module "$module" --capability hall "$@" >"$dir/$address.out" 2>"$dir/$address.err" &
}
by_dns="--dns-poll-query game.test --dns-poll-node-basename game --dns-poll-poll-interval 50
    --dns-poll-server 127.0.0.1:$dns_port"

# What cannot be is told before anything is opened.
run 2 "$program" run --name game@127.0.0.2 --cookie mesh --dns-poll
has_error '^mesh run: --dns-poll: requires query$'
run 2 "$program" run --name game@127.0.0.2 --cookie mesh --dns-poll-server dns.test
has_error '^mesh run: --dns-poll-server: expected ADDRESS, ADDRESS:PORT or \[ADDRESS\]:PORT, got "dns\.test"$'
run 2 "$program" run --name game@127.0.0.2 --cookie mesh --kubernetes-dns-srv-service _dist.game
has_error ': expected SERVICE or _PORT\._tcp\.SERVICE, got "_dist\.game"$'

# A cluster of Kubernetes may have another domain, and SRV records only for named ports.
start 127.0.0.5 --kubernetes-dns-srv-service _dist._tcp.game --kubernetes-dns-srv-application-name game \
    --kubernetes-dns-srv-namespace prod --kubernetes-dns-srv-cluster-domain corp.test \
    --kubernetes-dns-srv-server "127.0.0.1:$dns_port"
await grep -qF 'DNS query failed name=_dist._tcp.game.prod.svc.corp.test. ' "$dir/127.0.0.5.err"

# The nodes are there before the DNS server, and say so.
: >"$dir/hosts"
# shellcheck disable=SC2086 # a list of words
{
    start 127.0.0.2 $by_dns
    start 127.0.0.3 $by_dns
}
await grep -q 'WARN DNS query failed name=game.test' "$dir/127.0.0.2.err"
serve --local=/test/
await grep -q 'INFO DNS recovered name=game.test' "$dir/127.0.0.2.err"
printf '127.0.0.2 game.test\n127.0.0.3 game.test\n' >"$dir/hosts"
kill -HUP $dns

# nodes COUNT: game@127.0.0.2 is in a cluster of so many.
nodes() {
    "$program" nodes --node game@127.0.0.2 --cookie mesh --no-epmd --port "$mesh_port" >"$dir/out" 2>"$dir/err" &&
        [ "$(grep -c '^game@' "$dir/out")" = "$1" ]
}
await nodes 2

# A pod more. It asks for the same records as Kubernetes.DNS, and by a name that needs no search list.
printf '127.0.0.2 game.test\n127.0.0.3 game.test\n127.0.0.4 game.test\n' >"$dir/hosts"
kill -HUP $dns
start 127.0.0.4 --kubernetes-dns-service game.test. --kubernetes-dns-application-name game \
    --kubernetes-dns-polling-interval 50 --kubernetes-dns-server "127.0.0.1:$dns_port"
await nodes 3

# A node with another cookie does not serve while DNS names a peer that refuses it.
printf '127.0.0.2 game.test other.test\n127.0.0.3 game.test\n127.0.0.4 game.test\n' >"$dir/hosts"
kill -HUP $dns
cookie=other
start 127.0.0.6 --dns-poll-query other.test --dns-poll-node-basename game --dns-poll-poll-interval 50 \
    --dns-poll-server "127.0.0.1:$dns_port"
await grep -q 'ERROR refused by a configured peer; not serving peer=game@127.0.0.2' "$dir/127.0.0.6.err"
[ ! -s "$dir/127.0.0.6.out" ] || fail "the refused node is ready"
printf '127.0.0.2 game.test\n127.0.0.3 game.test\n127.0.0.4 game.test\n127.0.0.6 other.test\n' >"$dir/hosts"
kill -HUP $dns
await grep -q 'INFO refusal ended; starting to serve' "$dir/127.0.0.6.err"

# With --wait-for-dns, a node does not serve while its name has no records, and says why.
start 127.0.0.7 --wait-for-dns --dns-poll-query late.test --dns-poll-node-basename game --dns-poll-poll-interval 50 \
    --dns-poll-server "127.0.0.1:$dns_port" --http "127.0.0.1:$http_port"
says() { curl -s "http://127.0.0.1:$http_port/health" | grep -F "$1"; }
await says '"starting","why":"the node waits until DNS lists it under late.test '
printf '127.0.0.7 late.test\n' >>"$dir/hosts"
kill -HUP $dns
await grep -q ' is ready; ' "$dir/127.0.0.7.out"

# The records go, and then the server: whoever is connected stays.
printf '127.0.0.2 game.test\n' >"$dir/hosts"
kill -HUP $dns
kill $dns
wait $dns || true
await grep -q 'WARN DNS query failed name=game.test\. ' "$dir/127.0.0.4.err"
nodes 3 || fail "a node was lost with the DNS server"
run 0 "$program" call hall Greeter ann '{:greet, "Ann"}' --node game@127.0.0.2 --cookie mesh --no-epmd --port "$mesh_port"
! grep -q 'disconnected peer=game@' "$dir"/127.0.0.?.err || fail "a node was disconnected"
