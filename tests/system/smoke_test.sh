#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests real nodes in the quick tier: a durable process over HTTP, across a restart and a kill, and then calls between
# two nodes with different capabilities. It needs only Debian's essential packages. Every timeout that can be set is ten
# minutes, so that it passes on a busy machine; a handshake or a request to epmd that times out is retried by the node.
#   smoke_test.sh MESH ACCOUNT    ACCOUNT: the module of examples/bank
. "$(dirname "$0")/../support/lib.sh"
account="$2" patience_s=600 patience_ms=600000
# shellcheck disable=SC2046 # three words
set -- $(free_ports 3)
export ERL_EPMD_PORT="$1" ERL_EPMD_ADDRESS=127.0.0.1 HOME="$dir" MESH_COOKIE=smoke
http_a="$2" http_b="$3"

# All programs log to $dir/err, which `fail` prints.
has_said_or_ended() { grep -q "$2" "$3" || ! kill -0 "$1"; }

# await_output PID PATTERN FILE: fails at once if the process ends instead.
await_output() {
    await has_said_or_ended "$@"
    grep -q "$2" "$3" || fail "the program ended without printing '$2'"
}

# start CAPABILITY HTTP-PORT FLAGS…: starts a node with the capability's own store. $! is its pid.
start() {
    capability="$1" port="$2"
    shift 2
    : >"$dir/$capability.out"
    "$program" run --module "$account" --capability "$capability" --store "$dir/$capability.db" --http "127.0.0.1:$port" \
        --http-idle "$patience_s" --drain-ms "$patience_ms" --stuck-ms "$patience_ms" "$@" \
        >"$dir/$capability.out" 2>>"$dir/err" &
}

start_alone() {
    start east "$http_a"
    a=$!
    await_output "$a" 'is ready' "$dir/east.out"
}

# A sanitizer's finding, a leak included, changes the exit code.
stop() {
    kill "$1"
    wait "$1" || fail "exit code $? after SIGTERM"
}

# deposit HTTP-PORT CAPABILITY CENTS BALANCE: calls the account alice, and expects that balance.
deposit() {
    perl -MIO::Socket::INET -e '
        my ($port, $path, $body, $timeout_ms) = @ARGV;
        alarm $timeout_ms / 1000;
        my $socket = IO::Socket::INET->new("127.0.0.1:$port") or die "connect: $!";
        print $socket join("\r\n", "POST $path HTTP/1.1", "Host: localhost", "Connection: close",
            "Content-Type: application/json", "Mesh-Timeout-Ms: $timeout_ms", "Content-Length: " . length $body, "", $body);
        print tr/\r//dr while <$socket>;
    ' "$1" "/call/$2/Account/alice" "{\"\$tuple\": [\":deposit\", $3]}" "$patience_ms" >"$dir/out" || fail "no response"
    has_line 'HTTP/1.1 200 OK'
    has_line "$4"
}

# ---- One node keeps the balance ----
start_alone
deposit "$http_a" east 1 1
deposit "$http_a" east 2 3
stop "$a"
start_alone
deposit "$http_a" east 4 7
kill -KILL "$a"
wait "$a" 2>/dev/null || true

# ---- Two nodes call each other ----
"$program" epmd --address 127.0.0.1 >>"$dir/err" 2>&1 &
epmd=$!
await_output "$epmd" "port.$ERL_EPMD_PORT" "$dir/err"
start east "$http_a" --name a@127.0.0.1 --net-ticktime "$patience_s"
a=$!
await_output "$a" 'is ready' "$dir/east.out"
start west "$http_b" --name b@127.0.0.1 --net-ticktime "$patience_s" --connect a@127.0.0.1 --wait-for 1
b=$!
await_output "$b" 'is ready' "$dir/west.out"

# knows NODE CAPABILITY
knows() { "$program" capabilities --node "$1@127.0.0.1" --timeout-ms "$patience_ms" >"$dir/out" && grep -q "^$2 " "$dir/out"; }
await knows a west
await knows b east
deposit "$http_b" east 8 15
has_line 'Mesh-Node: a@127.0.0.1'
deposit "$http_a" west 5 5
has_line 'Mesh-Node: b@127.0.0.1'

stop "$b"
stop "$a"
stop "$epmd"
