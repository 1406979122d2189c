#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests a node behind nginx, configured by deploy/nginx/mesh.conf. Exits with 77 if nginx is not installed.
#   cli_proxy_test.sh MESH MODULE    MODULE: a shared object with modules
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
sources="$(cd "$(dirname "$0")/../../.." && pwd)"
PATH="$PATH:/usr/sbin:$sources/build/tools/usr/sbin" # scripts/test/nginx.sh
command -v nginx >/dev/null || skip "there is no nginx"

ports=$(free_ports 4)
# shellcheck disable=SC2086 # a list of words
set -- $ports
node="127.0.0.1:$1" proxy="127.0.0.1:$2" starting="127.0.0.1:$3" epmd_port="$4"

sed "s/127\.0\.0\.1:8080/$node/; s/# server 10\.0\.0\.2:8080/server $starting/; s/listen 80;/listen $proxy;/" \
    "$sources/deploy/nginx/mesh.conf" >"$dir/mesh.conf"
{
    echo "pid $dir/nginx.pid; daemon off; error_log stderr;"
    for what in client_body proxy fastcgi uwsgi scgi; do paths="${paths:-} ${what}_temp_path $dir/$what;"; done
    echo "events {} http { access_log off; $paths include $dir/mesh.conf; }"
} >"$dir/nginx.conf"

"$program" run --http "$node" --http-host api.example.com --module "$module" --capability hall --http-when-ready \
    >"$dir/node.out" 2>"$dir/node.err" &
await grep -q ready "$dir/node.out"
# The second node of the upstream never becomes ready, and must fail no call.
HOME="$dir" ERL_EPMD_PORT="$epmd_port" ERL_EPMD_ADDRESS=127.0.0.1 "$program" run --name slow@127.0.0.1 --cookie mesh \
    --wait-for 1 --http "$starting" --http-host api.example.com --http-when-ready 2>"$dir/slow.err" &
await grep -q 'waiting for a connection' "$dir/slow.err"
nginx -p "$dir" -c "$dir/nginx.conf" 2>"$dir/nginx.err" &

call() {
    curl -sS --max-time 60 -H 'Host: api.example.com' -H 'Content-Type: application/json' "http://$proxy$1" -d "$2"
}
await call /call/hall/Greeter/door '{"$tuple": [":greet", "Ada"]}'
for _ in 1 2 3 4 5; do # over connections that are kept
    call /call/hall/Greeter/door '{"$tuple": [":greet", "Ada"]}' >"$dir/out"
    has '^\[":hello","Ada",[0-9]+\]$'
done
[ "$(curl -s -o /dev/null -w '%{http_code}' "http://$proxy/metrics")" = 404 ] || fail "numbers are shown to everybody"

# A WebSocket answers a ping and a close frame.
perl -I"$support_dir/net" -MWebSocketClient -e '
    alarm 60;
    my ($s, $head) = open_websocket($ARGV[0], "", "Host: api.example.com", "Origin: https://api.example.com");
    print $head;
    print $s "\x89\x82\0\0\0\0hi\x88\x80\0\0\0\0";
    print unpack("H*", join "", <$s>), "\n"' "$proxy" >"$dir/out"
has '^HTTP/1.1 101 '
has '^8a0268698800$'

# nginx reads this path as /call/x, and the node as a query of the dashboard.
run 0 curl -s --path-as-is -H 'Host: api.example.com' "http://$proxy/admin/find/d//..%2F..%2F..%2Fcall/x"
has '<title>404 Not Found'
