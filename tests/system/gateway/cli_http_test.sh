#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh run --http: calls through two nodes, a drain under load, and rejected requests and settings.
#   cli_http_test.sh MESH MODULE    MODULE: a shared object with modules
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
export HOME="$dir"
a="127.0.0.1:$(free_ports 1)" b="127.0.0.1:$(free_ports 1)"

# start NAME FLAGS…: a node in the background; its pid in $pid.
start() {
    name="$1"
    shift
    "$program" run --cookie mesh --listen 127.0.0.1 --name "$name@127.0.0.1" --module "$module" --capability hall \
        --connect a@127.0.0.1 --connect b@127.0.0.1 "$@" >"$dir/$name.out" 2>"$dir/$name.err" &
    pid=$!
}
# get STATUS URL [FLAG…]: a request, and the status that it has to have; the answer is standard output.
get() {
    status="$1"
    shift
    run 0 curl -sS --max-time 100 -o "$dir/answer" -w '%{http_code}' "$@"
    got=$(cat "$dir/out")
    cp "$dir/answer" "$dir/out"
    [ "$got" = "$status" ] || fail "status $got instead of $status: $*"
}
post() {
    get "$@" -H 'Content-Type: application/json'
}

printf 'open sesame, 1001 nights\n' >"$dir/token"
chmod 400 "$dir/token"
start a --http "$a" --wait-for 1
node_a=$pid
await curl -s -o "$dir/answer" "http://$a/health"
get 503 "http://$a/health"
has_line '{"status":"starting"}'
record health starting
post 503 "http://$a/call/hall/Greeter/door" -d 1
has '"error":"HTTP_STARTING"'
start b --http "$b" --http-token-file "$dir/token" --wait-for 1
node_b=$pid
await grep -q 'is ready' "$dir/a.out"
await grep -q 'is ready' "$dir/b.out"

# Through either node it is the same process.
post 200 "http://$a/call/hall/Greeter/door" -d '{"$tuple": [":greet", "Ada"]}'
has_line '[":hello","Ada",1]'
post 401 "http://$b/call/hall/Greeter/door" -d 1
post 200 "http://$b/call/hall/Greeter/door" -d '{"$tuple": [":greet", "Bob"]}' \
    -H 'Authorization: Bearer open sesame, 1001 nights'
has_line '[":hello","Bob",2]'
get 401 "http://$b/metrics"
get 200 "http://$a/metrics"
has_line 'mesh_cluster_nodes 1'
has '^mesh_capability_processes\{capability="hall"\} [01]$'
get 200 "http://$a/stats"
has '^\{"node":"a@127.0.0.1",.*"cluster":\{"nodes":1,'
fields=$(sed 's/.*"stats":{\([^}]*\)}.*/\1/; s/:[0-9]*,*/ /g' "$dir/out")
run 0 "$program" stats --json --cookie mesh --node a@127.0.0.1
for field in $fields; do
    has " $field: [0-9]"
done

# The dashboard of the cluster: its page is everybody's, what it asks takes the token in its address.
"$program" dashboard --cookie mesh --node b@127.0.0.1 >"$dir/dashboard" 2>"$dir/dashboard.err" &
dashboard=$!
await grep -q '/#token=' "$dir/dashboard"
page=$(sed 's/^b@127.0.0.1: \(.*\)\/#token=.*/\1/' "$dir/dashboard")
token=$(sed 's/.*=//' "$dir/dashboard")
get 200 -D "$dir/head" "$page/"
has '<script type="module" src="page/main.js"></script>'
grep -q "^Content-Security-Policy: default-src 'none'; script-src 'self';" "$dir/head" || fail "no policy"
get 401 "$page/admin/info"
get 401 "$page/admin/info" -H "Authorization: Bearer ${token}0"
get 200 "$page/admin/info" -H "Authorization: Bearer $token"
has '"node":"b@127.0.0.1",.*"node":"a@127.0.0.1",'
get 200 "$page/admin/show/hall/Greeter/door" -H "Authorization: Bearer $token"
has '^\{"node":"[ab]@127.0.0.1","value":\{"alive":true,'
get 404 "$page/admin/show/hall/Greeter" -H "Authorization: Bearer $token"
has 'expected /admin/show/CAPABILITY/MODULE/ID'
get 404 "$page/admin/ring/halls" -H "Authorization: Bearer $token"
has 'MESH_ENOCAPABILITY'
get 405 "$page/admin/forget/hall/Greeter/door" -H "Authorization: Bearer $token"
get 400 "$page/admin/forget/hall/Greeter/door" -H "Authorization: Bearer $token" -X POST
has 'processes of this module save no state'
get 404 "$page/stats" -H "Authorization: Bearer $token"
kill -TERM "$dashboard"
code=0
wait "$dashboard" || code=$?
[ "$code" = 0 ] || fail "exit code $code after SIGTERM"

# A drained node sends clients elsewhere until it serves again. The last one that has a capability keeps it.
run 0 "$program" drain b@127.0.0.1 --cookie mesh
get 503 "http://$b/health"
get 200 "http://$b/live"
run 1 "$program" drain a@127.0.0.1 --cookie mesh
has_error 'no other node has hall: the state of its processes would be lost'
run 0 "$program" drain b@127.0.0.1 --undo --cookie mesh
has_line 'b@127.0.0.1 accepts shards again'
get 200 "http://$b/health"

# One goes: its processes are called through the other, and no call fails.
: >"$dir/calls"
(
    n=0
    while [ ! -e "$dir/enough" ] && [ "$n" -lt 2000 ]; do
        n=$((n + 1))
        curl -s --max-time 100 -o "$dir/call" -w '%{http_code}\n' "http://$a/call/hall/Echo/id$n" -d '[1,2]' \
            -H 'Content-Type: application/json'
    done >>"$dir/calls"
) &
caller=$!
await grep -q 200 "$dir/calls"
kill -TERM "$node_b"
code=0
wait "$node_b" || code=$?
[ "$code" = 0 ] || fail "exit code $code after SIGTERM"
touch "$dir/enough"
wait "$caller"
[ "$(sort -u "$dir/calls")" = 200 ] || fail "statuses: $(sort "$dir/calls" | uniq -c)"

# More clients than half of the files that may be open are told so, and the log has it.
# Many workers would need those files themselves.
prlimit --nofile=256 "$program" run --workers 2 --http "$b" >"$dir/few.out" 2>"$dir/few.err" &
few=$!
await grep -q 'is ready' "$dir/few.out"
perl -MSocket -e '
    alarm 100;
    for (1 .. 200) {
        my $s;
        socket($s, PF_INET, SOCK_STREAM, 0) && connect($s, sockaddr_in($ARGV[0], INADDR_LOOPBACK)) or die $!;
        syswrite($s, "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n");
        sysread($s, my $answer, 12);
        $seen{$answer}++;
        push @open, $s;
    }
    print "$_: $seen{$_}\n" for keys %seen' "${b#*:}" >"$dir/out"
has_line 'HTTP/1.1 200: 128'
has_line 'HTTP/1.1 503: 72'
await grep -q 'WARN gateway limit reached .*"[0-9]* HTTP connections were rejected: too many open' "$dir/few.err"
kill "$few"
wait "$few" || fail "the node with few files ended with $?"

run 1 "$program" run --http "$a"
has_error "^mesh run: $a: cannot listen: Address already in use"
kill -TERM "$node_a"
code=0
wait "$node_a" || code=$?
[ "$code" = 0 ] || fail "exit code $code after SIGTERM"

# What is refused, and how.
run 2 "$program" run --http 0.0.0.0:8080
has_error '^mesh run: --http: requires http-token-file, because 0.0.0.0:8080 is not a loopback address'
run 2 "$program" run --http-token-file "$dir/token"
has_error '^mesh run: --http-token-file: requires http$'
run 2 "$program" run --http example.com:8080
has_error '127.0.0.1:8080 or'
printf 'http: 127.0.0.1:8080\nhttp-token-file: %s\n' "$dir/none" >"$dir/bad.yml"
run 2 "$program" run --config "$dir/bad.yml"
has_error "^$dir/bad.yml:2: http-token-file: $dir/none: No such file"
printf 'log-level: info\nhttp: "[::]:8080"\n' >"$dir/bad.yml"
run 2 "$program" run --config "$dir/bad.yml"
has_error "^$dir/bad.yml:2: http: requires http-token-file"
chmod 644 "$dir/token"
run 2 "$program" run --http 0.0.0.0:8080 --http-token-file "$dir/token"
has_error 'chmod 400'
