# shellcheck shell=sh disable=SC1091,SC2154 # lib.sh sets program and dir, and the test sets token and topic
# Shared by the tests of the demos with a page, which source this file with the program's path in $1.
. "$(dirname "$0")/../../support/lib.sh"
ports=$(free_ports 2)
site="http://127.0.0.1:${ports% *}" public="127.0.0.1:${ports#* }"

# start_demo EXAMPLE MODULE [FLAG …]
start_demo() {
    example="$1" module="$2"
    shift 2
    "$(dirname "$0")/../../../examples/$example/demo.py" --mesh "$program" --module "$module" --data "$dir/data" \
        --port "${ports% *}" --public-port "${ports#* }" "$@" >"$dir/demo" &
    demo=$!
}
has_started() { [ "$(grep -c 'kill -9' "$dir/demo")" = "$1" ]; }
node_pid() { sed -n 's/.*kill -9 //p' "$dir/demo" | tail -n 1; }

# converse EVENT PAYLOAD …: pushes events to $topic with $token, and prints the frames until each has its reply.
converse() {
    perl -I"$support_dir/net" -MWebSocketClient -e '
        my ($address, $origin, $token, $topic, @pushes) = @ARGV;
        alarm 60;
        my ($s, $head) = open_websocket($address, "&token=$token", "Host: $address", "Origin: $origin");
        print $head;
        sub take { read($s, my $bytes, $_[0]) == $_[0] or die "the socket is closed\n"; $bytes }
        while (my ($event, $payload) = splice @pushes, 0, 2) {
            my $frame = qq(["1","1","$topic","$event",$payload]);
            print $s pack("CCN", 0x81, 0x80 | length $frame, 0), $frame;
            do {
                my $len = unpack "xC", take(2);
                print $frame = take($len == 126 ? unpack("n", take(2)) : $len), "\n";
            } until $frame =~ /"phx_reply"/;
        }' "$public" "$site" "$token" "$topic" "$@"
}

end_demo() {
    kill "$demo"
    wait "$demo" || fail "exit code $?"
    ! kill -0 "$(node_pid)" 2>/dev/null || fail "the node has outlived the demo"
}
